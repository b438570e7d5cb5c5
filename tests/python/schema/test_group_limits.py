"""Claims obey the pause, the rate and the own limits of a group, and skip a held group's jobs."""

import json
from collections import Counter

import pytest

from harness.races.interleaving import CLOCK
from support.postgres.sql import scalar
from support.schema.groups import PARKED, prepare

UNLIMITED = 1_000_000_000
LIMITS = [1, 3, UNLIMITED]
IN_LANE = "select count(*) from job where run_at <= _now() and lease_until is null"
ENTRIES = """select pg_stat_get_xact_tuples_returned('job_line'::regclass)
    + pg_stat_get_xact_tuples_returned('job_place'::regclass)"""


@pytest.fixture(params=["fifo", "round_robin"])
def q(request, client, conn):
    """A connection whose clock can be set forward. The queue has each group order in turn."""
    prepare(conn)
    conn.execute(CLOCK.read_text())
    alter(conn, group_order=request.param)
    return conn


def alter(conn, group_limit=None, **options):
    conn.execute(
        "select alter_queue('q', group_limit => %s::int, options => %s)",
        (group_limit, json.dumps(options)),
    )


def add(conn, key, n=1):
    return [
        job_id
        for (job_id,) in conn.execute(
            """select job_id from enqueue_many('q', array_fill('1'::jsonb, array[%(n)s::int]),
                group_keys => array_fill(%(key)s::text, array[%(n)s::int]))""",
            {"n": n, "key": key},
        )
    ]


def claim(conn, n=100, function="claim"):
    query = f"select job_id, token, group_key from {function}('q', 'w', %s::int)"
    return conn.execute(query, (n,)).fetchall()


def drain(conn):
    """Claims and acks until no job can start. Returns the ids of the jobs in order."""
    ran = []
    while jobs := claim(conn):
        for job_id, token, _ in sorted(jobs):
            assert scalar(conn, "select ack(%s, %s)", job_id, token) == "acked"
            ran.append(job_id)
    return ran


def wait(conn, duration):
    conn.execute(
        """select set_config('test.ahead',
            (coalesce(nullif(current_setting('test.ahead', true), ''), '0')::interval
                + %s::interval)::text, false)""",
        (duration,),
    )


def seconds_to_next(conn):
    return scalar(conn, "select date_part('epoch', next_run_at('q') - _now())")


@pytest.mark.parametrize("limit", LIMITS)
def test_a_pause_ends_at_its_time(q, limit):
    alter(q, limit)
    paused, other = add(q, "a", 20), add(q, "b", 2)
    assert scalar(q, "select pause_group('q', 'a', duration => '10 min')")
    assert drain(q) == other
    assert scalar(q, IN_LANE) == 0
    assert 590 < seconds_to_next(q) <= 600
    wait(q, "9 min")
    paused += add(q, "a")
    assert drain(q) == []
    wait(q, "1 min")
    assert drain(q) == paused


@pytest.mark.parametrize("limit", LIMITS)
def test_resume_fills_every_slot_at_once(q, limit):
    alter(q, limit)
    jobs = add(q, "a", 20)
    q.execute("select pause_group('q', 'a')")
    assert claim(q) == []
    wait(q, "3 hours")
    assert claim(q) == []
    assert scalar(q, "select resume_group('q', 'a')")
    assert sorted(job[0] for job in claim(q)) == jobs[:limit]


@pytest.mark.parametrize("limit", LIMITS)
def test_a_released_job_runs_first_after_a_pause(q, limit):
    alter(q, limit)
    jobs = add(q, "a", 5)
    ((job_id, token, _),) = claim(q, 1)
    q.execute("select pause_group('q', 'a', duration => '1 min')")
    q.execute("select release(%s, %s)", (job_id, token))
    assert claim(q) == []
    assert scalar(q, IN_LANE) == 0
    wait(q, "1 min")
    assert drain(q) == jobs


@pytest.mark.parametrize("limit", LIMITS)
def test_resume_keeps_the_delay_of_a_retry(q, limit):
    alter(q, limit)
    first, *_ = add(q, "a", 5)
    ((job_id, token, _),) = claim(q, 1)
    q.execute("select retry(%s, %s, delay => '30 min')", (job_id, token))
    q.execute("select pause_group('q', 'a')")
    assert claim(q) == []
    q.execute("select resume_group('q', 'a')")
    assert len(drain(q)) == (0 if limit == 1 else 4)
    wait(q, "30 min")
    assert drain(q)[0] == first


def test_slots_added_during_a_pause_are_used_after_it(q):
    jobs = add(q, "a", 3)
    ((job_id, token, _),) = claim(q)
    q.execute("select retry(%s, %s, 'later', '1 day')", (job_id, token))
    assert claim(q) == []
    q.execute("select pause_group('q', 'a', duration => '1 min'), set_group_limits('q', 'a', 3)")
    assert claim(q) == []
    wait(q, "1 min")
    assert drain(q) == jobs[1:]


@pytest.mark.parametrize("change", ["cancel", "suspend", "dead_letter_job", "promote"])
def test_a_group_continues_without_its_postponed_job(q, change):
    q.execute("select alter_queue('q', dead_group => 'skip')")
    jobs = add(q, "a", 5)
    q.execute("select pause_group('q', 'a', duration => '1 min')")
    assert claim(q) == []
    assert scalar(q, "select job_id from postponed_job") == jobs[0]
    q.execute(f"select {change}(%s)", (jobs[0],))
    assert claim(q) == []
    wait(q, "1 min")
    assert drain(q) == (jobs if change == "promote" else jobs[1:])


@pytest.mark.parametrize("limit", LIMITS)
def test_the_rate_is_a_sliding_window(q, limit):
    alter(q, limit, group_rate_limit=5, group_rate_interval="1 min")
    early = add(q, "a", 2)
    assert drain(q) == early
    wait(q, "40 s")
    jobs, other = add(q, "a", 20), add(q, "b", 5)
    assert sorted(drain(q)) == jobs[:3] + other
    assert 15 < seconds_to_next(q) <= 20
    wait(q, "21 s")
    add(q, "a", 5)
    assert drain(q) == jobs[3:5]
    wait(q, "40 s")
    assert drain(q) == jobs[5:8]
    assert scalar(q, "select count(*) from group_throttle") == 2


def test_a_rate_alone_starts_jobs_while_others_run(q):
    alter(q, UNLIMITED, group_rate_limit=4, group_rate_interval="1 min")
    jobs = add(q, "a", 20)
    for start in range(0, 20, 4):
        assert [claim(q, 1)[0][0] for _ in range(4)] == jobs[start : start + 4]
        assert claim(q) == []
        wait(q, "61 s")


def test_one_claim_takes_the_allowance_of_many_groups(q):
    alter(q, UNLIMITED, group_rate_limit=3, group_rate_interval="1 min")
    for group in range(20):
        add(q, f"g{group}", 10)
    assert set(Counter(key for _, _, key in claim(q)).values()) == {3}
    assert scalar(q, "select count(lease_until) from job") == 60


def test_batches_and_retries_count_and_rollbacks_do_not(q):
    alter(q, group_rate_limit=4, group_rate_interval="1 min")
    add(q, "a", 10)
    with q.transaction(force_rollback=True):
        assert len(claim(q, 10, "claim_group")) == 4
    for job_id, token, _ in claim(q, 3, "claim_group"):
        q.execute("select retry(%s, %s, delay => '0')", (job_id, token))
    assert len(claim(q, 10, "claim_group")) == 1


def test_jobs_without_a_group_have_no_rate(q):
    alter(q, group_rate_limit=1, group_rate_interval="1 min")
    add(q, "a", 3)
    add(q, None, 5)
    assert len(drain(q)) == 6


@pytest.mark.parametrize(
    "change",
    [
        "set_group_limits('q', 'a', rate_limit => 100)",
        "set_group_limits('q', 'a', rate_limit => unlimited())",
        """alter_queue('q', options => '{"group_rate_limit": 100}')""",
        "alter_queue('q', reset => '{group_rate_limit}')",
    ],
)
def test_a_higher_rate_applies_at_once(q, change):
    alter(q, group_rate_limit=2, group_rate_interval="1 day")
    jobs = add(q, "a", 10)
    assert drain(q) == jobs[:2]
    q.execute(f"select {change}")
    assert drain(q) == jobs[2:]


@pytest.mark.parametrize("limit", LIMITS)
def test_a_group_has_its_own_number_of_slots(q, limit):
    alter(q, limit)
    q.execute("select set_group_limits('q', 'few', 1), set_group_limits('q', 'many', 5)")
    for key in ("few", "many", "plain"):
        add(q, key, 8)
    running = Counter(key for _ in range(30) for _, _, key in claim(q, 1))
    assert running == {"few": 1, "many": 5, "plain": min(limit, 8)}
    q.execute("select set_group_limits('q', 'few', unlimited())")
    assert len(claim(q)) == 7


@pytest.mark.parametrize("limit", [1, UNLIMITED])
def test_a_held_backlog_hides_no_group_and_leaves_the_lane(q, limit):
    alter(q, limit)
    add(q, "big", 8000)
    q.execute("select pause_group('q', 'big')")
    small = add(q, "a")
    assert [job[0] for job in claim(q, 1)] == small
    assert scalar(q, PARKED) <= 3000, "the claim parks only a part of the backlog"
    while scalar(q, IN_LANE):
        assert claim(q, 1) == []
        assert scalar(q, "select claim_delay_ms('q')") == 1 or scalar(q, IN_LANE) == 0
    assert scalar(q, PARKED) == 7999
    assert scalar(q, "select claim_delay_ms('q')") == 1000


def test_sweeps_delete_outdated_rows(q):
    alter(q, group_rate_limit=1, group_rate_interval="1 min")
    add(q, "a", 2)
    q.execute("select pause_group('q', 'b', duration => '1 s'), set_group_limits('q', 'c', 2)")
    assert len(drain(q)) == 1
    wait(q, "2 hours")
    q.execute("select sweep()")
    assert q.execute(
        """select (select count(*) from group_throttle), (select count(*) from postponed_job),
            array(select group_key from group_setting)"""
    ).fetchone() == (0, 0, ["c"])


def test_slots_added_to_the_queue_during_a_pause_are_used_after_it(q):
    jobs = add(q, "a", 3)
    ((job_id, token, _),) = claim(q)
    q.execute("select retry(%s, %s, 'later', '1 day')", (job_id, token))
    assert claim(q) == []
    q.execute("select pause_group('q', 'a', duration => '1 min')")
    alter(q, 3)
    q.execute("select sweep()")
    assert claim(q) == []
    wait(q, "1 min")
    assert drain(q) == jobs[1:]


def entries_read(conn, n):
    """Returns the jobs of one claim, and how many entries of the group indexes it read."""
    with conn.transaction():
        before = scalar(conn, ENTRIES)
        return claim(conn, n), scalar(conn, ENTRIES) - before


@pytest.mark.alone
def test_a_widened_scan_does_not_read_the_scheduled_retries_of_an_unlimited_group(q):
    alter(q, UNLIMITED)
    add(q, "a", 200)
    q.execute("select retry(job_id, token, delay => '1 hour') from claim('q', 'w', 200)")
    add(q, "a")
    can_start = "select _group_may_start(_find_queue('q'), 'a', '-infinity', _new_write_limit())"

    def entries():
        # The first call marks the entries of old row versions as dead.
        assert scalar(q, can_start)
        with q.transaction():
            before = scalar(q, ENTRIES)
            assert scalar(q, can_start)
            return scalar(q, ENTRIES) - before

    assert entries() < 50
    # It reads the running jobs once. Only a group with a limit needs a second scan to count them.
    add(q, "a", 100)
    assert len(claim(q, 100)) == 100
    assert entries() < 150


@pytest.mark.parametrize("delay", ["0", "1 hour"])
@pytest.mark.alone
def test_a_claim_does_not_read_all_retries_of_an_unlimited_group(q, delay):
    alter(q, UNLIMITED)
    add(q, "a", 1500)
    q.execute("select retry(job_id, token, delay => %s) from claim('q', 'w', 1500)", (delay,))
    add(q, "a")
    # The first claim marks the entries of old row versions as dead.
    assert len(claim(q, 1)) == 1
    add(q, "a")
    jobs, entries = entries_read(q, 1)
    assert len(jobs) == 1
    assert entries < 500


@pytest.mark.parametrize("rate", [None, 1000])
@pytest.mark.alone
def test_a_claim_reads_few_jobs_of_each_unlimited_group(q, rate):
    alter(q, UNLIMITED, **({"group_rate_limit": rate} if rate else {}))
    add(q, "small")
    for group in range(30):
        add(q, f"g{group}", 80)
    jobs, entries = entries_read(q, 62)
    assert len(jobs) == 62
    assert entries < 1000


@pytest.mark.parametrize("analyzed", [False, True])
@pytest.mark.alone
def test_a_claim_reads_only_the_starts_of_its_groups(q, analyzed):
    alter(q, group_rate_limit=1000, group_rate_interval="1 hour")
    add(q, "first", 2)
    claim(q, 1)
    if analyzed:
        q.execute("analyze group_throttle")
    for group in range(200):
        add(q, f"g{group}")
    drain(q)
    add(q, "new")
    entries = """select sum(pg_stat_get_xact_tuples_returned(indexrelid))
        from pg_index where indrelid = 'group_throttle'::regclass"""
    with q.transaction():
        before = scalar(q, entries)
        assert len(claim(q, 1)) == 1
        assert scalar(q, entries) - before < 10
