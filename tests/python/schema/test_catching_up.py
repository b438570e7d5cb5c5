"""A call that stops at its budget leaves the rest to the next, and ready jobs run meanwhile."""

import pytest

from support.postgres.sql import scalar
from support.schema.backlog_states import clock, each_group, in_groups, jobs
from support.schema.cost import STOPPED_CLOCK
from support.schema.injection import inject, wrap
from support.schema.limits import claim_limits, write_limit

DEAD = "select count(*) from dead_job"
RETRY_FIRST = "select retry(job_id, token, 'down', '1 h') from claim('q', 'w', {})"
SWEEPS_TAKE_100_MS = wrap(
    "_sweep_batch",
    after="""perform set_config(
        'test.seconds', (current_setting('test.seconds')::interval + '0.1 s')::text, false);""",
)


@pytest.fixture
def db(conn):
    inject(conn, STOPPED_CLOCK)
    conn.execute(f"{clock(0)}; set search_path = pgq_sql; select create_queue('q')")
    return conn


def add_groups(conn, **size):
    # The run times of a large batch lie a few microseconds after its enqueue.
    conn.execute(f"{in_groups(**size)}; {clock(1)}")


def claim(conn, call="claim('q', 'w', 8, '1 day')"):
    return scalar(conn, f"select array(select job_id from {call} where job_id is not null)")


def claims_until_a_job(conn, call="claim('q', 'w')"):
    """Claim for as long as the consumer may not sleep. Return the number of claims and the jobs."""
    for claims in range(1, 50):
        if taken := claim(conn, call):
            return claims, taken
        assert scalar(conn, "select claim_delay_ms('q')") == 1
    raise AssertionError("the claims do not reach the job")


@pytest.mark.parametrize("function", ["claim", "claim_group"])
@pytest.mark.parametrize(
    "block", [RETRY_FIRST.format(20), each_group("pause_group('q', key)", groups=20)]
)
def test_claims_reach_the_job_behind_blocked_groups(db, block, function):
    inject(db, *claim_limits(5))
    add_groups(db, groups=20, n=3200)
    db.execute(block)
    hidden = scalar(db, "select job_id from enqueue('q')")
    claims, taken = claims_until_a_job(db, f"{function}('q', 'w')")
    assert (claims > 1, taken) == (True, [hidden])


def test_a_partly_parked_group_keeps_its_order(db):
    inject(db, write_limit(5))
    add_groups(db, groups=6, n=1200)
    db.execute(RETRY_FIRST.format(6))
    assert claim(db) == []
    assert 0 < scalar(db, "select count(*) from jobs where state = 'waiting'") < 600
    db.execute(clock(4000))
    batches = "select group_key, job_id, ack(job_id, token) from claim_group('q', 'w', 70)"
    ran = {}
    while scalar(db, "select count(*) from job"):
        rows = db.execute(batches).fetchall()
        assert rows or scalar(db, "select claim_delay_ms('q')") == 1
        for key, job_id, _ in rows:
            ran.setdefault(key, []).append(job_id)
    assert all(ids == sorted(ids) and len(ids) == 200 for ids in ran.values())


def release_a_batch_and_pause(db):
    inject(db, write_limit(5))
    add_groups(db, groups=1, n=420)
    db.execute("""select release_many(array_agg(job_id), array_agg(token))
        from claim_group('q', 'w', 420)""")
    db.execute("select pause_group('q', 'g0')")
    assert claim(db) == []
    db.execute("select resume_group('q', 'g0')")


def test_a_released_batch_keeps_its_order_through_a_pause(db):
    release_a_batch_and_pause(db)
    run = "select job_id, ack(job_id, token) from claim('q', 'w', 2)"
    started = [job_id for _ in range(3) for job_id, _ in db.execute(run)]
    assert started == [1, 2, 3]


def test_the_released_batch_of_a_tenant_runs_after_a_pause(db):
    """The pause parks only a part of the batch, and the other jobs may pass that part."""
    db.execute("select alter_queue('q', group_limit => 2)")
    release_a_batch_and_pause(db)
    run = "select job_id, ack(job_id, token) from claim_group('q', 'w', 60)"
    started = [job_id for _ in range(20) for job_id, _ in db.execute(run)]
    assert (started[0], sorted(started)) == (1, list(range(1, 421)))


def test_a_backlog_leaves_the_other_queues_of_a_call_their_jobs(db):
    add_groups(db, groups=20, n=16_000)
    db.execute(RETRY_FIRST.format(20))
    first = scalar(db, "select job_id from create_queue('r'), enqueue('r')")
    db.execute(jobs(f"depends_on => '{{{first}}}'", queue="r", n=5))
    db.execute("select pop('r')")
    assert len(claim(db, "settle_and_claim('{q,r}', 'w', 8)")) == 5


def test_a_raised_limit_fills_all_slots_without_a_sleep(db):
    add_groups(db, groups=3, n=3600)
    running = claim(db)
    while claim(db) or scalar(db, "select claim_delay_ms('q')") == 1:
        pass
    assert scalar(db, "select count(*) from jobs where state = 'waiting'") == 3597
    db.execute(f"select alter_queue('q', group_limit => 1100); {clock(2)}")
    while (taken := claim(db, "claim('q', 'w', 500, '1 day')")) or (
        scalar(db, "select claim_delay_ms('q')") == 1
    ):
        running += taken
    assert sorted(running) == list(range(1, 3301))


def test_claims_reach_a_dependent_behind_cancelled_ones(db):
    db.execute("select create_queue('first'), enqueue('first'); select claim('first', 'w')")
    db.execute(jobs("depends_on => '{1}'", n=7000))
    db.execute("select ack(1, 1); delete from job where id <= 7000")
    assert claims_until_a_job(db)[1] == [7001]


def test_a_consumer_does_not_sleep_before_the_last_deferred_dependent(db):
    db.execute("select create_queue('first'), enqueue('first')")
    tomorrow = "delays => array_fill(interval '1 day', '{4000}')"
    db.execute(jobs(f"depends_on => '{{1}}', {tomorrow}", n=4000))
    last = scalar(db, "select job_id from enqueue('q', depends_on => '{1}')")
    assert claim(db) == []
    db.execute("select pop('first')")
    assert claims_until_a_job(db)[1] == [last]


@pytest.fixture
def expired(db):
    """1,400 jobs have expired and 24 have not. One claim has swept from second 10 to 10.1."""
    inject(db, SWEEPS_TAKE_100_MS)
    db.execute(jobs("expires_in => '1 s'", n=1400))
    db.execute(jobs(n=24))
    db.execute(clock(10))
    assert len(claim(db)) == 8
    assert scalar(db, DEAD) == 250
    return db


def test_a_sweep_pauses_for_four_times_its_duration_while_jobs_are_ready(expired):
    expired.execute(clock(10.49))
    assert scalar(expired, "select claim_delay_ms('q')") > 1
    assert (len(claim(expired)), scalar(expired, DEAD)) == (8, 250)
    expired.execute(clock(10.51))
    assert (len(claim(expired)), scalar(expired, DEAD)) == (8, 500)


def test_the_head_advances_during_the_pause(expired):
    expired.execute(clock(10.3))
    taken = claim(expired)
    assert scalar(expired, DEAD) == 250
    assert scalar(expired, "select max(head_id) from mark where lane_id > 0") == taken[0]


def test_a_sweep_continues_at_once_when_no_job_is_ready(expired):
    assert len(claim(expired, "claim('q', 'w', 16, '1 day')")) == 16
    assert scalar(expired, "select claim_delay_ms('q')") == 1
    assert (claim(expired), scalar(expired, DEAD)) == ([], 500)


def test_a_sweep_continues_at_once_in_a_paused_queue(expired):
    expired.execute("select pause_queue('q')")
    assert scalar(expired, "select claim_delay_ms('q')") == 1
    assert (claim(expired), scalar(expired, DEAD)) == ([], 500)


def test_a_consumer_at_a_limit_does_not_spin_during_the_pause(expired):
    expired.execute("select alter_queue('q', max_running => 8)")
    assert claim(expired) == []
    assert scalar(expired, "select claim_delay_ms('q')") > 1


def test_a_clock_that_is_set_back_ends_the_pause(expired):
    expired.execute(clock(9))
    claim(expired)
    assert scalar(expired, DEAD) == 500


def test_a_sweep_ends_a_backlog_whole_that_fits_its_budget(expired):
    for seconds, dead in (20, 500), (30, 1400):
        expired.execute(clock(seconds))
        claim(expired)
        assert scalar(expired, DEAD) == dead
