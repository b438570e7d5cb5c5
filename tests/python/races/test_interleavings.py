"""Races between claims, settle calls and control functions on one job."""

from dataclasses import replace

import pytest

from harness.races.interleaving import Race, interleave, late, run_step
from support.postgres.servers import wait_for_lock, wait_until
from support.postgres.sql import Call

ENQUEUE = "job_id from enqueue('q')"
LATER = "job_id from enqueue('q', delay => '1 hour')"
CLAIM = "job_id from claim('q', 'w')"
ACK = "ack(1, 1)"
HEARTBEAT = "outcome from heartbeat(1, 1)"
RELEASE = "release(1, 1)"
CANCEL = "cancel(1)"
SUSPEND = "suspend(1)"
RESUME = "resume(1)"
PROMOTE = "promote(1)"
PRIORITY = "priority from jobs"
RAISE = "reprioritize(1, 5)"
LOWER = "reprioritize(1, -5)"

READY = [(1, "ready", 0, 0)]
RUNNING = [(1, "running", 1, 1)]
SUSPENDED = [(1, "suspended", 0, 0)]

waiting = [ENQUEUE]
claimed = [ENQUEUE, CLAIM]
scheduled = [LATER]
suspended = [ENQUEUE, SUSPEND]


@pytest.mark.parametrize(
    "race",
    [
        Race(waiting, CLAIM, CLAIM, None, RUNNING, then={CLAIM: None}),
        Race(waiting, CLAIM, CLAIM, None, RUNNING, commits=False, then={CLAIM: 1}),
        Race(
            waiting,
            CLAIM,
            CANCEL,
            "cancelled",
            [],
            waits=True,
            then={ACK: "gone", HEARTBEAT: "gone"},
        ),
        Race(waiting, CLAIM, CANCEL, "cancelled", [], commits=False, waits=True),
        Race(waiting, CANCEL, CLAIM, None, [], then={CLAIM: None}),
        Race(waiting, CANCEL, CLAIM, None, RUNNING, commits=False, then={CLAIM: 1}),
        Race(waiting, CANCEL, CANCEL, "gone", [], waits=True),
        Race(waiting, CANCEL, CANCEL, "cancelled", [], commits=False, waits=True),
        Race(waiting, SUSPEND, CLAIM, None, SUSPENDED, then={CLAIM: None}),
        Race(waiting, SUSPEND, CLAIM, None, RUNNING, commits=False, then={CLAIM: 1}),
        Race(waiting, CLAIM, SUSPEND, "running", RUNNING, waits=True),
        Race(waiting, CLAIM, SUSPEND, "suspended", SUSPENDED, commits=False, waits=True),
        Race(suspended, RESUME, CLAIM, None, RUNNING, then={CLAIM: 1}),
        Race(suspended, RESUME, CLAIM, None, SUSPENDED, commits=False, then={CLAIM: None}),
        Race(waiting, RAISE, CLAIM, None, RUNNING, then={CLAIM: 1, PRIORITY: 5}),
        Race(waiting, RAISE, CLAIM, None, RUNNING, commits=False, then={CLAIM: 1, PRIORITY: 0}),
        Race(waiting, CLAIM, RAISE, "running", RUNNING, waits=True, then={PRIORITY: 0}),
        Race(
            waiting,
            CLAIM,
            RAISE,
            "reprioritized",
            READY,
            commits=False,
            waits=True,
            then={PRIORITY: 5},
        ),
        Race(scheduled, PROMOTE, CLAIM, None, RUNNING, then={CLAIM: 1}),
        Race(scheduled, PROMOTE, SUSPEND, "suspended", SUSPENDED, waits=True),
        Race(scheduled, SUSPEND, PROMOTE, "suspended", SUSPENDED, waits=True),
        Race(scheduled, SUSPEND, PROMOTE, "promoted", READY, commits=False, waits=True),
        Race(scheduled, PROMOTE, PROMOTE, "ready", READY, waits=True),
        Race(scheduled, PROMOTE, PROMOTE, "promoted", READY, commits=False, waits=True),
    ],
    ids=str,
)
def test_races_on_an_unclaimed_job(stage, race):
    stage.race(race)


@pytest.mark.parametrize("keep_done", [False, True])
@pytest.mark.parametrize(
    ("one", "commits", "other", "expected", "outcome"),
    [
        (CANCEL, True, ACK, "gone", "cancelled"),
        (CANCEL, False, ACK, "acked", "done"),
        (ACK, True, CANCEL, "gone", "done"),
        (ACK, False, CANCEL, "cancelled", "cancelled"),
        (CANCEL, True, HEARTBEAT, "gone", "cancelled"),
        (HEARTBEAT, True, CANCEL, "cancelled", "cancelled"),
        (HEARTBEAT, False, CANCEL, "cancelled", "cancelled"),
        (ACK, True, ACK, "gone", "done"),
        (ACK, False, ACK, "acked", "done"),
        ("require_lease(1, 1)", True, CANCEL, "cancelled", "cancelled"),
        (CANCEL, True, "require_lease(1, 1)", "JQ003", "cancelled"),
    ],
)
def test_a_running_job_ends_once(stage, keep_done, one, commits, other, expected, outcome):
    if keep_done:
        stage.select("alter_queue('q', keep_done => '1 day')")
    final_jobs = [(1, outcome, 1, 1)] if keep_done else []
    after = {ACK: "gone", HEARTBEAT: "gone", CANCEL: "gone", CLAIM: None}
    stage.race(
        Race(claimed, one, other, expected, final_jobs, commits=commits, waits=True, then=after)
    )


@pytest.mark.parametrize("end", ["dead_letter(1, 1)", "retry(1, 1)"])
def test_the_last_attempt_ends_once(stage, end):
    """The second call returns "gone", not "dead"."""
    stage.select("alter_queue('q', max_attempts => 1)")
    stage.race(Race(claimed, ACK, end, "gone", [], waits=True))


def test_a_required_lease_can_be_renewed(stage):
    """A handler's transaction does not block its worker's heartbeats."""
    stage.race(Race(claimed, "require_lease(1, 1)", HEARTBEAT, "extended", RUNNING))


def test_heartbeat_succeeds_after_a_rolled_back_cancel(stage):
    stage.race(Race(claimed, CANCEL, HEARTBEAT, "extended", RUNNING, commits=False, waits=True))


@pytest.mark.parametrize(
    "race",
    [
        Race(scheduled, PROMOTE, RAISE, "reprioritized", READY, waits=True, then={PRIORITY: 5}),
        Race(
            scheduled,
            PROMOTE,
            RAISE,
            "reprioritized",
            [(1, "scheduled", 0, 0)],
            commits=False,
            waits=True,
            then={PRIORITY: 5},
        ),
        Race(scheduled, RAISE, PROMOTE, "promoted", READY, waits=True, then={PRIORITY: 5}),
        Race(
            scheduled,
            RAISE,
            PROMOTE,
            "promoted",
            READY,
            commits=False,
            waits=True,
            then={PRIORITY: 0},
        ),
        Race(suspended, RESUME, RAISE, "reprioritized", READY, waits=True, then={PRIORITY: 5}),
        Race(
            suspended,
            RESUME,
            RAISE,
            "reprioritized",
            SUSPENDED,
            commits=False,
            waits=True,
            then={PRIORITY: 5, CLAIM: None},
        ),
        Race(suspended, RAISE, RESUME, "resumed", READY, waits=True, then={PRIORITY: 5}),
        Race(
            suspended,
            RAISE,
            RESUME,
            "resumed",
            READY,
            commits=False,
            waits=True,
            then={PRIORITY: 0},
        ),
        Race(waiting, RAISE, LOWER, "reprioritized", READY, waits=True, then={PRIORITY: -5}),
        Race(waiting, RAISE, RAISE, "ready", READY, waits=True, then={PRIORITY: 5}),
        Race(suspended, RESUME, RESUME, "ready", READY, waits=True),
    ],
    ids=str,
)
def test_moved_job_is_claimed_at_its_new_position(stage, race):
    stage.select(*race.given)
    # Advance the watermark of the higher-priority lane past the job's current run_at.
    wait_until(lambda: stage.select("_time_bucket(_now()) > enqueued_at from job"))
    stage.select("enqueue('q', priority => 5)", CLAIM, "sweep()")
    assert stage.select("max(head) > (select j.enqueued_at from job j where j.id = 1) from mark")
    stage.select("cancel(2)")
    stage.race(replace(race, given=[]))
    if race.final_jobs == READY:
        assert stage.select(CLAIM) == 1
        assert stage.select(CLAIM, ACK) == "acked"
        assert stage.job_states() == []


@pytest.mark.parametrize(
    ("given", "one", "other", "priority"),
    [
        (scheduled, RAISE, PROMOTE, 5),
        (suspended, RAISE, RESUME, 5),
        (waiting, RAISE, LOWER, -5),
        (scheduled, PROMOTE, RAISE, 5),
        (suspended, RESUME, RAISE, 5),
    ],
)
def test_second_call_registers_in_the_final_lane(stage, given, one, other, priority):
    """Registration keeps that lane's watermark from passing the uncommitted job."""
    stage.select(*given)
    first, second = stage.session(), stage.session()
    with second.transaction():
        interleave(stage.conn, (first, one), (second, other), commits=True, waits=True)
        registered = stage.conn.execute(
            "select count(*) from pg_locks where pid = %s and locktype = 'advisory'"
            " and (classid::bigint << 32) | objid::bigint = _lane_lock_key((1 << 16) + 32768 + %s)",
            [second.info.backend_pid, priority],
        ).fetchone()
        assert registered == (1,)
    assert stage.select(CLAIM, PRIORITY) == priority


@pytest.mark.parametrize(("commits", "purged", "final_jobs"), [(True, 0, RUNNING), (False, 1, [])])
def test_purge_waits_for_a_claim_and_keeps_the_claimed_job(stage, commits, purged, final_jobs):
    stage.race(
        Race(waiting, CLAIM, "purge_queue('q')", purged, final_jobs, commits=commits, waits=True)
    )


TWICE = "string_agg(outcome, ' ') from release_many('{%s}', '{1,1,1}')"
"""A batch with a duplicate job id, which is settled one item at a time."""


def test_batches_with_duplicate_ids_do_not_deadlock(stage):
    """Each batch locks all its jobs in id order before it settles any."""
    stage.select(ENQUEUE, ENQUEUE, ENQUEUE, "count(*) from claim('q', 'w', 3)")
    holder, one, other = stage.session(), stage.session(), stage.session()
    other.execute("set statement_timeout = '5s'")
    with holder.transaction(force_rollback=True):
        assert run_step(holder, ACK) == "acked"
        call = Call(one, f"select {TWICE % '3,1,1'}")
        wait_for_lock(stage.conn, one.info.backend_pid)
        assert run_step(other, TWICE % "2,3,3") == "released released lost"
    assert call.end() == "lost released lost"


@pytest.mark.parametrize(
    ("given", "one", "other"),
    [
        ([RELEASE, CLAIM], HEARTBEAT.replace("1)", "2)"), TWICE % "1,1,1"),
        ([], late("count from sweep() where task = 'recovered'"), late(TWICE % "1,1,1")),
    ],
    ids=["token", "lease"],
)
def test_batch_with_a_duplicate_stale_lease_does_not_wait(stage, given, one, other):
    final_jobs = [(1, "running", 1, 2)] if given else [(1, "ready", 1, 1)]
    stage.race(Race([*claimed, *given], one, other, "lost lost lost", final_jobs))
