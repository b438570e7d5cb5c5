"""Races with sweeps: a sweep skips locked jobs and neither loses nor duplicates a job.

The sweeping session's clock is two hours ahead, so it sees ordinary leases as expired.
"""

import pytest

from harness.races.interleaving import Race, late, run_step
from support.postgres.servers import wait_for_lock, wait_until
from support.postgres.sql import Call

CLAIM = "job_id from claim('q', 'w')"
LATE_CLAIM = late(CLAIM)
RECOVER = late("count from sweep() where task = 'recovered'")
EXHAUST = late("count from sweep() where task = 'exhausted'")
EXPIRE = late("count from sweep() where task = 'expired'")
REQUEUE_LATE = late("count from sweep() where task = 'late'")

ACK = "ack(1, 1)"
HEARTBEAT = "outcome from heartbeat(1, 1, '3 hours')"
RETRY = "retry(1, 1)"
RELEASE = "release(1, 1)"
DEAD_LETTER = "dead_letter(1, 1)"
CANCEL = "cancel(1)"
SUSPEND = "suspend(1)"
RESUME = "resume(1)"
PROMOTE = "promote(1)"
RAISE = "reprioritize(1, 5)"
PURGE = "purge_queue('q')"
DROP = "drop_queue('q', true)"
REPLACE = (
    "outcome from enqueue('q', dedup_key => 'k', dedup_mode => 'replace',"
    " expires_in => '1 minute', delay => '1 hour')"
)

REQUEUED = [(1, "ready", 1, 1)]
RELEASED = [(1, "ready", 0, 1)]
RUNNING = [(1, "running", 1, 1)]
DEAD = [(1, "dead", 1, 1)]
DEAD_UNCLAIMED = [(1, "dead", 0, 0)]
NONE = []

claimed = ["enqueue('q')", CLAIM]


expired_lease_cases = pytest.mark.parametrize(
    ("step", "result", "final_jobs"),
    [
        (ACK, "acked", NONE),
        (HEARTBEAT, "extended", RUNNING),
        (RETRY, "retried", REQUEUED),
        (RELEASE, "released", RELEASED),
        (DEAD_LETTER, "dead", DEAD),
        (CANCEL, "cancelled", NONE),
        (LATE_CLAIM, 1, [(1, "running", 2, 2)]),
    ],
)


@expired_lease_cases
def test_sweep_skips_a_locked_expired_lease(stage, step, result, final_jobs):
    stage.race(Race(claimed, step, RECOVER, 0, final_jobs, then={RECOVER: 0, EXPIRE: 0}))


@expired_lease_cases
def test_sweep_recovers_a_lease_after_a_rollback(stage, step, result, final_jobs):
    after = {RECOVER: 1, REQUEUE_LATE: 0}
    stage.race(Race(claimed, step, RECOVER, 0, REQUEUED, commits=False, then=after))


@expired_lease_cases
def test_call_races_with_a_committed_recovery(stage, step, result, final_jobs):
    claims = step == LATE_CLAIM
    expected = None if claims else "cancelled" if step == CANCEL else "lost"
    left = NONE if step == CANCEL else REQUEUED
    stage.race(Race(claimed, RECOVER, step, expected, left, waits=not claims))


@expired_lease_cases
def test_call_races_with_a_rolled_back_recovery(stage, step, result, final_jobs):
    if step == LATE_CLAIM:
        # The claim's own sweep skips the job that the first sweep has locked.
        after = {RECOVER: 1, step: 1}
        race = Race(claimed, RECOVER, step, None, final_jobs, commits=False, then=after)
    else:
        race = Race(claimed, RECOVER, step, result, final_jobs, commits=False, waits=True)
    stage.race(race)


@pytest.mark.parametrize("step", [ACK, RETRY, RELEASE, DEAD_LETTER, "outcome from heartbeat(1, 1)"])
def test_call_with_an_expired_lease_does_not_wait_for_the_sweep(stage, step):
    stage.race(Race(claimed, RECOVER, late(step), "lost", REQUEUED))


@pytest.mark.parametrize(
    ("commits", "expected", "final_jobs"), [(True, "gone", DEAD), (False, "acked", NONE)]
)
def test_ack_races_with_the_sweep_of_the_last_attempt(stage, commits, expected, final_jobs):
    given = ["enqueue('q', max_attempts => 1)", CLAIM]
    stage.race(Race(given, EXHAUST, ACK, expected, final_jobs, commits=commits, waits=True))


def expiring_job(state):
    options = "'q', dedup_key => 'k', expires_in => '1 minute'"
    return {
        "running": [f"enqueue({options})", "claim('q', 'w', 1, '3 hours')"],
        "scheduled": [f"enqueue({options}, delay => '1 hour')"],
        "suspended": [f"enqueue({options}, delay => '1 hour')", SUSPEND],
    }[state]


# Scheduled jobs appear as ready by the sweeping session's clock.
expired_job_cases = pytest.mark.parametrize(
    ("state", "step", "result", "final_jobs"),
    [
        ("running", ACK, "acked", NONE),
        ("running", HEARTBEAT, "extended", RUNNING),
        ("running", RETRY, "retried", REQUEUED),
        ("running", RELEASE, "released", RELEASED),
        ("running", DEAD_LETTER, "dead", DEAD),
        ("running", CANCEL, "cancelled", NONE),
        ("scheduled", PROMOTE, "promoted", [(1, "ready", 0, 0)]),
        ("scheduled", SUSPEND, "suspended", [(1, "suspended", 0, 0)]),
        ("suspended", RESUME, "resumed", [(1, "ready", 0, 0)]),
        ("scheduled", RAISE, "reprioritized", [(1, "ready", 0, 0)]),
        ("scheduled", CANCEL, "cancelled", NONE),
        ("scheduled", PURGE, 1, NONE),
        ("scheduled", DROP, 1, NONE),
        ("scheduled", REPLACE, "replaced", [(1, "ready", 0, 0)]),
    ],
)


@expired_job_cases
def test_job_expires_unless_the_concurrent_call_finished_it(stage, state, step, result, final_jobs):
    dead = [(1, "dead", attempt, token) for _, _, attempt, token in final_jobs]
    after = {EXPIRE: sum(job[1] != "dead" for job in final_jobs), REQUEUE_LATE: 0}
    stage.race(Race(expiring_job(state), step, EXPIRE, 0, dead, then=after))
    assert stage.held() == []


@expired_job_cases
def test_job_expires_after_the_concurrent_call_rolls_back(stage, state, step, result, final_jobs):
    dead = DEAD if state == "running" else DEAD_UNCLAIMED
    after = {EXPIRE: 1, REQUEUE_LATE: 0}
    stage.race(Race(expiring_job(state), step, EXPIRE, 0, dead, commits=False, then=after))
    assert stage.held() == []


@expired_job_cases
def test_call_finds_the_job_gone_after_expiry_commits(stage, state, step, result, final_jobs):
    expected: object = {PURGE: 0, DROP: 0, REPLACE: "inserted"}.get(step, "gone")
    dead = DEAD if state == "running" else DEAD_UNCLAIMED
    if step == REPLACE:
        dead = [*dead, (2, "ready", 0, 0)]
    stage.race(Race(expiring_job(state), EXPIRE, step, expected, dead, waits=True))
    assert len(stage.held()) == (step == REPLACE)


@expired_job_cases
def test_call_succeeds_after_expiry_rolls_back(stage, state, step, result, final_jobs):
    before = expiring_job(state)
    stage.race(Race(before, EXPIRE, step, result, final_jobs, commits=False, waits=True))
    assert len(stage.held()) == sum(job[1] != "dead" for job in final_jobs)


def test_claim_skips_a_job_that_a_sweep_is_expiring(stage):
    given = ["enqueue('q', expires_in => '1 minute')"]
    stage.race(Race(given, EXPIRE, CLAIM, None, DEAD_UNCLAIMED, then={CLAIM: None}))


def test_job_expires_after_a_concurrent_claim_commits(stage):
    given = ["enqueue('q', expires_in => '1 minute')"]
    stage.race(Race(given, CLAIM, EXPIRE, 0, DEAD, then={EXPIRE: 1, ACK: "gone"}))


# Job 1 is running. Job 2 is enqueued behind the watermark that the late claim wrote.
behind = ["enqueue('q')", "claim('q', 'w', 1, '9 hours')", LATE_CLAIM, "enqueue('q')"]
LONG_CLAIM = "job_id from claim('q', 'w', 1, '9 hours')"


def with_job_2(state, run=0):
    return [(1, "running", 1, 1), (2, state, run, run)]


late_job_cases = pytest.mark.parametrize(
    ("step", "result", "final_jobs"),
    [
        ("suspend(2)", "suspended", with_job_2("suspended")),
        ("reprioritize(2, 5)", "reprioritized", with_job_2("ready")),
        ("cancel(2)", "cancelled", RUNNING),
        (LONG_CLAIM, 2, with_job_2("running", 1)),
    ],
)


@pytest.mark.parametrize(
    "step",
    [SUSPEND, CANCEL, RAISE, LONG_CLAIM, REPLACE],
    ids=["suspend", "cancel", "raise", "claim", "replace"],
)
@pytest.mark.parametrize("swept_by", ["sweep", "claims"])
def test_expired_leases_past_a_locked_job_are_recovered(stage, step, swept_by):
    """The watermark stops at a locked job but claims skip it, so leases exist past the head."""
    short_claim = "count(*) from claim('q', 'w', 3, '1 ms')"
    stage.select(
        "enqueue('q', dedup_key => 'k')", "enqueue_many('q', array_fill('1'::jsonb, array[3]))"
    )
    holder = stage.session()
    with holder.transaction(force_rollback=True):
        run_step(holder, step)
        assert stage.select(short_claim) == 3
        if swept_by == "sweep":
            assert stage.select(RECOVER) == 3
        else:
            wait_until(lambda: stage.select(short_claim) == 3, message="three jobs claimed again")


@pytest.mark.parametrize("step", ["ack(2, 1)", "outcome from heartbeat(2, 1, '3 hours')"])
def test_sweep_skips_locked_leases_past_the_head(stage, step):
    stage.select("enqueue('q')", "enqueue('q')")
    with stage.session().transaction() as held, stage.session().transaction() as other:
        run_step(held.connection, SUSPEND)
        assert stage.select(CLAIM) == 2
        run_step(other.connection, step)
        assert stage.select(RECOVER) == 0
    assert stage.select(RECOVER) == 0


@late_job_cases
def test_sweep_skips_a_locked_late_job(stage, step, result, final_jobs):
    stage.race(Race(behind, step, REQUEUE_LATE, 0, final_jobs, then={REQUEUE_LATE: 0, RECOVER: 0}))


@late_job_cases
def test_sweep_requeues_a_late_job_after_a_rollback(stage, step, result, final_jobs):
    after = {REQUEUE_LATE: 1, RECOVER: 0, late(LONG_CLAIM): 2}
    ready = with_job_2("running", 1)
    stage.race(Race(behind, step, REQUEUE_LATE, 0, ready, commits=False, then=after))


@pytest.mark.parametrize("commits", [True, False])
@late_job_cases
def test_call_applies_to_a_late_job_that_a_sweep_requeues(stage, commits, step, result, final_jobs):
    if step == LONG_CLAIM:
        step = late(step)
        after = {REQUEUE_LATE: int(not commits), step: 2}
        race = Race(behind, REQUEUE_LATE, step, None, final_jobs, commits=commits, then=after)
    else:
        race = Race(behind, REQUEUE_LATE, step, result, final_jobs, commits=commits, waits=True)
    stage.race(race)


def test_concurrent_sweeps_recover_disjoint_jobs(stage):
    stage.select("enqueue_many('q', array_fill('1'::jsonb, array[5]))", "claim('q', 'w', 5)")
    some = late("count from sweep(2) where task = 'recovered'")
    final_jobs = [(i, "ready", 1, 1) for i in range(1, 6)]
    stage.race(Race([], some, RECOVER, 3, final_jobs, then={RECOVER: 0}))


@pytest.mark.parametrize("isolation", ["read committed", "repeatable read"])
def test_acks_that_write_history_do_not_wait_for_each_other(stage, isolation):
    stage.select(
        "alter_queue('q', keep_done => '1 day')",
        "enqueue_many('q', array['1', '2']::jsonb[])",
        "claim('q', 'w', 2)",
    )
    final_jobs = [(1, "done", 1, 1), (2, "done", 1, 1)]
    stage.race(Race([], ACK, "ack(2, 1)", "acked", final_jobs, isolation=isolation))


@pytest.fixture
def history(stage):
    """Job 1 is in a history partition whose retention has ended. Job 2 is running."""
    stage.select(
        "alter_queue('q', keep_done => '20 days')",
        "enqueue_many('q', array['1', '2']::jsonb[])",
        "claim('q', 'w', 2)",
    )
    stage.conn.execute("update pgq_sql.job set keep_done = interval '-20 days' where id = 1")
    assert stage.select(ACK) == "acked"
    return stage


def test_history_reader_blocks_neither_sweeps_nor_acks(history):
    reader, sweeper, acker = history.session(), history.session(), history.session()
    for session in (sweeper, acker):
        session.execute("set statement_timeout = '5s'")
    sweep = "count from sweep() where task = 'history'"
    with reader.transaction():
        assert run_step(reader, "count(*) from done_job") == 1
        assert run_step(sweeper, sweep) == 1
        assert run_step(acker, "ack(2, 1)") == "acked"
        assert run_step(reader, "array_agg(id) from done_job") == [2]
    assert run_step(sweeper, sweep) == 0
    assert history.job_states() == [(2, "done", 1, 1)]


@pytest.mark.parametrize("commits", [True, False])
def test_acks_do_not_wait_for_a_sweep_that_truncates(history, commits):
    sweeper, acker = history.session(), history.session()
    with sweeper.transaction(force_rollback=not commits):
        assert run_step(sweeper, "count from sweep() where task = 'history'") == 1
        acker.execute("set lock_timeout = '5s'")
        assert run_step(acker, "ack(2, 1)") == "acked"
    left = history.conn.execute("select id from pgq_sql.done_job order by id").fetchall()
    assert left == ([(2,)] if commits else [(1,), (2,)])


def test_a_row_committed_while_a_sweep_waits_for_its_partition_is_kept(history):
    sweeper, acker = history.session(), history.session()
    history.conn.execute("update pgq_sql.job set keep_done = '288 hours'")  # 32 days after job 1
    with sweeper.transaction(force_rollback=True):
        sweeper.execute("alter function _sweep_history reset lock_timeout")
        with acker.transaction():
            assert run_step(acker, "ack(2, 1)") == "acked"
            call = Call(sweeper, "select count from sweep() where task = 'history'")
            wait_for_lock(history.conn, sweeper.info.backend_pid)
        assert call.end() == 0
        assert run_step(sweeper, "count(*) from done_jobs") == 1
