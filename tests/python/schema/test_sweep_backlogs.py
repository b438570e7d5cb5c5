"""Sweeps pass the backlog of blocked groups, and no task waits for the backlog of another."""

import pytest

from support.postgres.sql import scalar
from support.schema.backlog_states import (
    EXPIRED,
    GROUPS,
    KILL_FIRST,
    RETRY_FIRST,
    clock,
    each_group,
    in_groups,
    jobs,
)
from support.schema.cost import STOPPED_CLOCK
from support.schema.injection import inject, redefine
from support.schema.limits import claim_limits

WAITING = "select count(*) from jobs where state = 'waiting'"
BLOCKS = {
    "retrying": RETRY_FIRST,
    "running": f"select count(*) from claim('q', 'w', {GROUPS}, '1 day')",
    "dead": f"select alter_queue('q', dead_group => 'block'); {KILL_FIRST}",
    "paused": each_group("pause_group('q', key)"),
}


@pytest.fixture
def db(conn):
    inject(conn, STOPPED_CLOCK)
    conn.execute(f"{clock(0)}; set search_path = pgq_sql; select create_queue('q')")
    return conn


def is_unfinished(conn, sweep):
    return scalar(conn, f"select exists (select from {sweep} where task = 'unfinished')")


def claim(conn, n=1):
    return scalar(conn, "select array(select job_id from claim('q', 'w', %s, '1 day'))", n)


@pytest.mark.parametrize("sweep", ["sweep()", "sweep_queue('q')"])
@pytest.mark.parametrize("block", BLOCKS)
def test_after_one_sweep_a_claim_reaches_the_job_behind_blocked_groups(db, block, sweep):
    size = 16_000
    if (block, sweep) != ("retrying", "sweep()"):  # This case tests the real limits.
        inject(db, *claim_limits(5))
        size //= 5
    db.execute(f"{in_groups(n=GROUPS)}; {clock(1)}; {BLOCKS[block]}")
    db.execute(f"{in_groups(n=size)}; {clock(2)}")
    hidden = scalar(db, "select job_id from enqueue('q')")
    assert not is_unfinished(db, sweep)
    assert claim(db) == [hidden]


@pytest.mark.parametrize("sweep", ["sweep(999)", "sweep_queue('q', 999)"])
def test_small_sweeps_continue_until_the_backlog_is_parked(db, sweep):
    db.execute(f"select pause_group('q', 'g0'); {in_groups(groups=1, n=5500)}; {clock(1)}")
    assert is_unfinished(db, sweep)
    assert 900 < scalar(db, WAITING) < 1100
    assert [is_unfinished(db, sweep) for _ in range(5)] == [True] * 4 + [False]


@pytest.mark.parametrize("order", ["fifo", "round_robin"])
def test_jobs_without_a_group_keep_up_with_a_growing_paused_group(db, order):
    db.execute(f"""select alter_queue('q', options => '{{"group_order": "{order}"}}')""")
    db.execute("select pause_group('q', 'g0')")
    for minute in range(1, 5):
        db.execute(f"{in_groups(groups=1, n=5000)}; {clock(60 * minute - 1)}")
        ungrouped = scalar(db, "select job_id from enqueue('q')")
        db.execute("select enqueue('q', group_key => %s)", [f"healthy {minute}"])
        db.execute(f"{clock(60 * minute)}; select sweep()")
        # The consumer has one free slot at a time, and each claim fills it.
        assert ungrouped in claim(db) + claim(db)


def test_a_sweep_parks_nothing_while_most_groups_can_start(db):
    db.execute(f"{in_groups(n=3000)}; {clock(1)}")
    assert len(claim(db, 8)) == 8
    assert not is_unfinished(db, "sweep()")
    assert scalar(db, WAITING) == 0


def test_the_backlog_of_one_queue_does_not_take_every_sweep(db):
    db.execute("select create_queue('r')")
    for queue in "qr":
        db.execute(f"select pause_group('{queue}', 'g')")
        db.execute(jobs("group_keys => array_fill('g'::text, '{4000}')", queue=queue, n=4000))
    db.execute(f"{clock(1)}; select sweep(500); select sweep(500)")
    assert scalar(db, "select count(distinct queue) from jobs where state = 'waiting'") == 2


def crash(conn):
    """Enqueue a job and claim it with a lease of one second."""
    job_id = scalar(conn, "select job_id from enqueue('q')")
    for _ in range(10):
        if conn.execute("select from claim('q', 'crashed', 1, '1 s')").rowcount:
            return job_id
    raise AssertionError("the claims do not reach the job")


def is_recovered(conn, job_id):
    return scalar(conn, "select last_error is not null from all_jobs where job_id = %s", job_id)


@pytest.mark.parametrize(
    "call", ["claim('q', 'w', 1, '1 day')", "sweep(10)", "sweep_queue('q', 10)"]
)
def test_leases_are_recovered_between_runs_of_expired_jobs(db, call):
    inject(db, redefine("_max_expired_run", "return 1000;"))
    db.execute("select enqueue('q'); select claim('q', 'long', 1, '1 day')")
    inject(db, redefine("_claim_budget_rows", "return 10;"))
    crashed = []
    for start in 1, 10:
        db.execute(f"{clock(start)}; {jobs(EXPIRED, n=2500)}; {clock(start + 2)}")
        crashed.append(crash(db))
    db.execute(f"{clock(12.5)}; {jobs(EXPIRED, n=2500)}")

    # The calls search the 7,500 expired jobs twice at most, and end few of them.
    for step in range(16):
        db.execute(f"{clock(20 + step)}; select {call}")
    assert [is_recovered(db, job_id) for job_id in crashed] == [True, True]
    assert scalar(db, "select count(*) from dead_job") < 500


def test_a_lease_is_recovered_behind_a_backlog_of_late_jobs(db, connect):
    producer = connect()
    producer.execute(f"{clock(1)}; set search_path = pgq_sql; begin; {jobs(n=5000)}")
    db.execute(clock(5))
    crashed = crash(db)
    db.execute(clock(5.5))
    assert claim(db) == []
    producer.execute("commit")
    db.execute(clock(10))
    assert dict(db.execute("select * from sweep(100)").fetchall())["late"] == 100
    assert is_recovered(db, crashed)


def test_a_group_is_unparked_beside_a_backlog_of_dependents(db, connect):
    db.execute(f"{in_groups(groups=1, n=2)}; {clock(1)}")
    assert claim(db, 2) == [1]
    first = scalar(db, "select job_id from create_queue('first'), enqueue('first')")
    db.execute(jobs(f"depends_on => '{{{first}}}'", n=3000))
    db.execute(clock(2))
    for _ in range(5):
        assert claim(db) == []
    # The ack cannot unpark a locked job, and the pop unparks only some of the dependents.
    with connect() as other, other.transaction():
        other.execute("select from pgq_sql.job where id = 2 for update")
        db.execute("select ack(1, 1), pop('first')")
    assert scalar(db, f"{WAITING} and job_id = 2") == 1
    db.execute("select sweep(1)")
    assert scalar(db, f"{WAITING} and job_id = 2") == 0
    assert scalar(db, WAITING) > 1000


def test_a_sweep_parks_behind_a_retry_without_leaving_the_group_to_later_sweeps(db):
    db.execute(f"{in_groups(groups=1, n=1)}; {clock(1)}; {RETRY_FIRST}")
    db.execute(f"{in_groups(groups=1, n=2000)}; {clock(2)}; select _park_backlogs('{{1}}', 10000)")
    assert scalar(db, WAITING) > 1900
    assert scalar(db, "select count(*) from passed_over") == 0


@pytest.mark.parametrize(("due", "is_backlog"), [(999, False), (1000, True)])
def test_a_backlog_begins_at_1000_jobs_from_the_head_that_are_not_running(db, due, is_backlog):
    db.execute(f"{in_groups(groups=1, n=due)}; {clock(1)}; select pause_group('q', 'g0')")
    db.execute(f"select enqueue('q'); {clock(2)}")
    # The lease is set directly, because a claim would also park the backlog.
    db.execute("update job set lease_until = _now() + '1 hour' where group_key is null")
    db.execute("""
        insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
        select lane_id, run_at, id, run_at, id, _now(), _now(), false from job where id = 1""")
    assert scalar(db, "select _starts_with_blocked_groups(_find_queue('q'))") is is_backlog


def test_a_sweep_that_parks_does_not_lock_running_jobs(db, connect):
    db.execute(f"{in_groups(groups=1, n=1)}; {clock(1)}")
    assert claim(db) == [1]
    db.execute(f"{in_groups(groups=1, n=2000)}; {clock(2)}")
    worker = connect()
    worker.execute(f"{clock(2)}; set search_path = pgq_sql; set lock_timeout = '5 s'")
    with db.transaction():
        db.execute("select sweep()")
        assert scalar(db, WAITING) > 1900
        assert scalar(worker, "select ack(1, 1)") == "acked"
    db.execute(clock(4))
    assert claim(db) == [2]


def test_sweeps_until_finished_recover_a_lease_before_the_cursor(db):
    inject(db, redefine("_max_expired_run", "return 1000;"))
    db.execute("select enqueue('q'); select claim('q', 'crashed', 1, '1 minute')")
    db.execute(f"{clock(1)}; {jobs(EXPIRED, n=1500)}")
    for second in range(10, 20):
        db.execute(f"{clock(second)}; select sweep(1)")
        if scalar(db, "select exists (select from mark where lane_id < -1000)"):
            break
    else:
        raise AssertionError("no search has stopped")
    db.execute(clock(70))
    assert [is_unfinished(db, "sweep(5000)") for _ in range(2)] == [True, False]
    assert is_recovered(db, 1)


def test_claims_until_the_first_empty_one_take_every_expired_lease(conn):
    conn.execute("set search_path = pgq_sql; select create_queue('q')")
    conn.execute(f"{jobs(n=3000)}; select claim('q', 'crashed', 3000, '1 hour')")
    # This clock advances, because the pause of maintenance depends on its duration.
    inject(conn, redefine("_now", "return clock_timestamp() + interval '2 hours';"))
    taken = 0
    while batch := scalar(conn, "select count(*) from pop('q', 1000)"):
        taken += batch
    assert taken == 3000
