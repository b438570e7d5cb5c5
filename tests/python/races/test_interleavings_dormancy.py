"""Races between the reports and declarations of a schedule, its ticks and changes to it.

Worker "old" declares the schedule "s", whose next tick is one hour away. Worker "new" serves the
same queue and declares nothing.
"""

import pytest

from harness.races.interleaving import Race, late, lock_all, run_step
from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call

LIST = """array['{"name": "s", "queue": "q", "every": "10000 days"}'::jsonb]"""
SCHEDULE = "schedule('s', 'q', every => '10000 days')"
STOP_OLD = "report_schedules('old', '{q}', stopped => true)"
REPORT_NEW = "report_schedules('new', '{q}')"
DECLARE = f"outcome from declare_schedules('default:app', {LIST})"
SWEEP = "count(*) > 0 from sweep()"
SCHEDULES = "count(*) from schedules"
RESTART = f"report_schedules('restarted', '{{q}}', {LIST}, 'default:app')"
FIRE = late("count from sweep() where task = 'fired'")
DORMANT = "count(*) from dormant_schedules"


@pytest.fixture
def stage(stage):
    stage.select(
        f"count(*) from declare_schedules('default:app', {LIST})",
        f"report_schedules('old', '{{q}}', {LIST}, 'default:app')",
        "report_schedules('new', '{q}', '{}', 'default:app')",
    )
    stage.conn.execute("update schedule set tick_at = now() + '1 h', due_at = now() + '1 h'")
    return stage


def test_a_locked_schedule_becomes_dormant_at_the_next_report(stage):
    stage.race(Race([], lock_all("declared_schedule"), STOP_OLD, True, [], then={DORMANT: 0}))
    assert stage.select(REPORT_NEW, DORMANT) == 1


@pytest.mark.parametrize("table", ["declared_schedule", "schedule"])
def test_a_locked_schedule_is_revived_at_the_next_report(stage, table):
    stage.race(Race([STOP_OLD], lock_all(table), RESTART, True, [], then={DORMANT: 1}))
    assert stage.select(RESTART, DORMANT) == 0


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize("rescue", [SCHEDULE, DECLARE, "pause_schedule('s')"])
def test_a_sweep_skips_an_expired_schedule_that_a_call_is_keeping(stage, rescue, commits):
    stage.select(STOP_OLD)
    stage.conn.execute("update declared_schedule set dormant_since = now() - interval '31 days'")
    stage.race(Race([], rescue, SWEEP, True, [], commits=commits, then={SCHEDULES: 1}))
    assert stage.select(SWEEP, SCHEDULES) == int(commits)


def test_a_declaration_creates_the_schedule_that_a_sweep_has_just_deleted(stage):
    stage.select(STOP_OLD)
    stage.conn.execute("update declared_schedule set dormant_since = now() - interval '31 days'")
    then = {"count(*) from schedule_definition": 1, DORMANT: 0}
    stage.race(Race([], SWEEP, DECLARE, "created", [], waits=True, then=then))


@pytest.mark.parametrize("commits", [True, False])
def test_the_last_worker_stops_while_another_starts(stage, commits):
    start = f"{RESTART} from (select {DECLARE} offset 0) declared"
    stage.race(Race([], start, STOP_OLD, True, [], commits=commits, then={DORMANT: 0}))
    assert stage.select(REPORT_NEW, DORMANT) == int(not commits)


def test_the_last_two_workers_stop_together(stage):
    stop = "report_schedules('restarted', '{q}', stopped => true)"
    stage.race(Race([RESTART], STOP_OLD, stop, True, []))
    assert stage.select(REPORT_NEW, DORMANT) == 1


def test_a_rollback_that_meets_a_firing_tick_applies_at_the_next_report(stage):
    changed = LIST.replace('"queue"', '"payload": 7, "queue"')
    canary = [
        f"count(*) from declare_schedules('default:app', {changed})",
        f"report_schedules('canary', '{{q}}', {changed})",
    ]
    stop = "report_schedules('canary', '{q}', stopped => true)"
    payload = "payload from schedules"
    stage.race(Race(canary, FIRE, stop, True, [(1, "ready", 0, 0)], then={payload: 7}))
    assert stage.select("report_schedules('old', '{q}')", payload) == {}


def test_a_definition_that_returns_during_a_tick_does_not_repeat_it(stage):
    """It would resume at its own next tick only if the other definition had not fired."""
    due_soon = "update schedule set tick_at = now() + '1 h', due_at = now() + '1 h'"
    stage.select(STOP_OLD, "report_schedules('new', '{q}', stopped => true)")
    stage.select(DECLARE.replace("10000 days", "9999 days"))
    stage.conn.execute(due_soon)
    ticked = [(1, "ready", 0, 0)]
    stage.race(Race([], FIRE, DECLARE, "updated", ticked, waits=True, then={FIRE: 0}))


def test_a_regular_report_does_not_wait_for_a_declaration(stage):
    stage.race(Race([], DECLARE, "report_schedules('old', '{q}')", True, []))


@pytest.mark.parametrize("keep", ["pause_schedule('s')", RESTART])
def test_pruning_spares_a_schedule_that_a_call_has_just_kept(stage, keep):
    given = ["unschedule('s')", STOP_OLD, f"count(*) from declare_schedules('app', {LIST})"]
    prune = "outcome from declare_schedules('app', '{}', prune => true)"
    stage.race(Race(given, keep, prune, "undeclared", [], waits=True, then={SCHEDULES: 1}))


def test_deleting_an_overwritten_schedule_does_not_deadlock_with_a_declaration(stage):
    stage.select("schedule('s', 'q', every => '9999 days')")
    first, second = stage.session(), stage.session()
    with first.transaction():
        run_step(first, "pause_schedule('s')")
        call = Call(second, f"select {DECLARE}")
        wait_for_lock(stage.conn, second.info.backend_pid)
        assert run_step(first, "unschedule('s')") is True
    assert call.end() == "created"


def test_a_move_does_not_deadlock_with_a_declaration(stage):
    stage.select(STOP_OLD)
    mover, starter = stage.session(), stage.session()
    with mover.transaction(force_rollback=True):
        run_step(mover, "count(*) from _lock_for_move(array(select id from queue))")
        call = Call(starter, f"select {DECLARE}")
        wait_for_lock(stage.conn, starter.info.backend_pid)
        # The server could end either call of a deadlock.
        mover.execute("select _delete_moved_schedules('{q}')")
    assert call.end() == "unchanged"


def test_a_later_revival_keeps_the_ticks_that_a_restart_has_kept(stage):
    ticked = [(1, "ready", 0, 0)]
    later = late(SCHEDULE)
    stage.race(Race([STOP_OLD], RESTART, later, False, ticked, waits=True, then={FIRE: 1}))


@pytest.mark.parametrize(("revival", "result"), [(SCHEDULE, False), (DECLARE, "unchanged")])
def test_a_revival_releases_the_tick_that_a_sweep_is_holding_back(stage, revival, result):
    ticked = [(1, "ready", 0, 0)]
    stage.race(Race([STOP_OLD], FIRE, revival, result, ticked, waits=True, then={FIRE: 1}))


def test_a_revival_does_not_resume_a_schedule_that_was_just_paused(stage):
    then = {"paused from schedules": True, FIRE: 0}
    pause = "pause_schedule('s')"
    stage.race(Race([STOP_OLD], pause, SCHEDULE, False, [], waits=True, then=then))


def test_a_report_skips_the_locked_report_of_a_stopped_worker(stage):
    start = late("report_schedules('next', '{q}', '{}')")
    left = "count(*) from schedule_report where stopped"
    stage.race(Race([STOP_OLD], lock_all("schedule_report"), start, True, [], then={left: 1}))
    assert stage.select(start, left) == 0
