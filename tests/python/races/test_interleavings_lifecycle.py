"""Races of restore_job, dead_letter_job, discard_done, release_dedup_key and sweep_queue."""

import pytest

from harness.races.interleaving import Race, late
from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call

CLAIM = "job_id from claim('q', 'w')"
ENQUEUE = "job_id from enqueue('q', dedup_key => 'k')"
REPLACE = "job_id from enqueue('q', dedup_key => 'k', dedup_mode => 'replace')"
CHILD = "job_id from enqueue('q', parent_id => 1)"
GROUPED = "enqueue('q', group_key => 'g')"
RESTORE = "restore_job(1)"
DISCARD = "discard_done(1)"
FAIL = "dead_letter_job(1)"
RELEASE = "release_dedup_key('q', 'k')"
SWEEP = late("sum(count) from sweep_queue('q')")

READY = [(1, "ready", 0, 0)]
DEAD = [(1, "dead", 0, 0)]
RUNNING = [(1, "running", 1, 1)]
SECOND = (2, "ready", 0, 0)

ready = ["alter_queue('q', keep_done => '1 day')", ENQUEUE]
cancelled = [*ready, "cancel(1)"]
cancelled_child = [ready[0], "enqueue('q', on_dead => 'run')", CHILD, "cancel(2)", CLAIM]
group = [GROUPED, GROUPED, GROUPED, CLAIM, CLAIM]


@pytest.mark.parametrize(
    "race",
    [
        Race(cancelled, RESTORE, RESTORE, "live", READY, waits=True),
        Race(cancelled, RESTORE, RESTORE, "restored", READY, commits=False, waits=True),
        Race(cancelled, RESTORE, DISCARD, "live", READY, waits=True),
        Race(cancelled, DISCARD, RESTORE, "gone", [], waits=True),
        Race(cancelled, RESTORE, CLAIM, None, RUNNING, then={CLAIM: 1}),
        Race(cancelled, RESTORE, ENQUEUE, 1, READY, waits=True),
        Race(
            cancelled, ENQUEUE, RESTORE, "duplicate", [(1, "cancelled", 0, 0), SECOND], waits=True
        ),
        Race(
            cancelled_child,
            "ack(1, 1)",
            "restore_job(2)",
            "JQ003",
            [(1, "done", 1, 1), (2, "cancelled", 0, 0)],
            waits=True,
        ),
        Race(
            cancelled_child,
            "restore_job(2)",
            "ack(1, 1)",
            "acked",
            [(1, "waiting", 0, 1), SECOND],
            waits=True,
        ),
        Race(ready, CLAIM, FAIL, "running", RUNNING, waits=True),
        Race(ready, CLAIM, FAIL, "dead", DEAD, commits=False, waits=True),
        Race(ready, FAIL, CLAIM, None, DEAD),
        Race(ready, FAIL, FAIL, "gone", DEAD, waits=True),
        Race(ready, REPLACE, FAIL, "dead", DEAD, waits=True),
        Race(ready, CHILD, FAIL, "dead", [*DEAD, (2, "dead", 0, 0)], waits=True),
        Race(
            group,
            "ack(1, 1)",
            "dead_letter_job(2)",
            "dead",
            [(2, "dead", 0, 0), (3, "running", 1, 1)],
            waits=True,
            then={CLAIM: 3},
        ),
        Race(ready, RELEASE, ENQUEUE, 2, [*READY, SECOND], waits=True),
        Race(ready, RELEASE, ENQUEUE, 1, READY, commits=False, waits=True),
        Race(ready, REPLACE, RELEASE, True, [*READY, SECOND], waits=True, then={ENQUEUE: 2}),
        Race(ready, RELEASE, RELEASE, False, READY, waits=True),
        Race(["enqueue('q', expires_in => '1 h')"], SWEEP, SWEEP, 0, DEAD),
    ],
    ids=str,
)
def test_concurrent_calls(stage, race):
    stage.race(race)


def test_a_claim_skips_a_locked_expired_job_of_another_queue(stage):
    given = [
        "create_queue('other', keep_done => '0')",
        *["enqueue('other', expires_in => '1 h')"] * 2,
    ]
    stage.race(Race(given, "cancel(1)", late(CLAIM), None, [(2, "dead", 0, 0)]))


def test_restored_job_holds_a_key_whose_window_ended_during_the_lock_wait(stage):
    stage.select(*cancelled, "enqueue('q', dedup_key => 'k', dedup_for => '1 h')", CLAIM)
    assert stage.select("ack(2, 1)") == "acked"
    holder, waiter = stage.session(), stage.session()
    with holder.transaction():
        holder.execute("select from done_job where id = 1 for update")
        restore = Call(waiter, f"select {RESTORE}")
        wait_for_lock(stage.conn, waiter.info.backend_pid)
        holder.execute("update dedup set until = _now()")
    assert restore.end() == "restored"
    assert stage.select(ENQUEUE) == 1


REDRIVE = "count(*) from redrive('{1}')"
BY_FILTER = """array_agg(outcome) from change_jobs('redrive', '{"ids": [1]}')"""
cancelled_dependent = [ENQUEUE, "enqueue('q', depends_on => '{1}')", FAIL, CLAIM]


@pytest.mark.parametrize(
    ("first", "dependent"),
    [("restore_job(2)", [(2, "waiting", 0, 0)]), ("discard_done(2)", [])],
    ids=["restore_job", "discard_done"],
)
def test_a_redrive_omits_a_dependent_that_is_leaving_history(stage, first, dependent):
    stage.race(
        Race(cancelled_dependent, first, BY_FILTER, ["redriven"], READY + dependent, waits=True)
    )


def test_redrive_does_not_wait_for_a_locked_dependent(stage):
    given, lock = [*cancelled_dependent, "restore_job(2)"], "id from job where id = 2 for update"
    then = {CLAIM: 1, "ack(1, 1)": "acked", "array_agg(job_id) from claim('q', 'w')": [2]}
    stage.race(Race(given, lock, REDRIVE, 1, [(2, "running", 1, 1)], then=then))


def test_reconfigure_follows_a_job_that_is_being_redriven(stage):
    given = [ENQUEUE, FAIL, "alter_queue('q', max_attempts => 9)"]
    step = """outcome from change_jobs('reconfigure', '{"queue": "q"}')"""
    then = {"max_attempts from jobs": 9}
    stage.race(Race(given, REDRIVE, step, "reconfigured", READY, waits=True, then=then))
