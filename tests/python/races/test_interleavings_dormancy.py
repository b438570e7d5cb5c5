"""Races between the reports that make a schedule dormant or revive it, and changes to it.

Worker "old" declares the schedule "s", whose next tick is one hour away. Worker "new" serves the
same queue and declares nothing.
"""

import pytest

from harness.races.interleaving import Race, late, lock_all

LIST = """array['{"name": "s", "queue": "q", "every": "10000 days"}'::jsonb]"""
SCHEDULE = "schedule('s', 'q', every => '10000 days')"
STOP_OLD = "report_schedules('old', '{q}', stopped => true)"
REPORT_NEW = "report_schedules('new', '{q}')"
PRUNE = "report_schedules('new', '{q}', prune => true)"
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
def test_pruning_skips_a_dormant_schedule_that_a_call_is_taking_over(stage, commits):
    then = {"count(*) from schedules": 1}
    stage.race(Race([STOP_OLD], SCHEDULE, PRUNE, True, [], commits=commits, then=then))
    assert stage.select(PRUNE, "count(*) from schedules") == int(commits)


def test_a_later_revival_keeps_the_ticks_that_a_restart_has_kept(stage):
    ticked = [(1, "ready", 0, 0)]
    later = late(SCHEDULE)
    stage.race(Race([STOP_OLD], RESTART, later, False, ticked, waits=True, then={FIRE: 1}))


def test_a_revival_does_not_resume_a_schedule_that_was_just_paused(stage):
    then = {"paused from schedules": True, FIRE: 0}
    pause = "pause_schedule('s')"
    stage.race(Race([STOP_OLD], pause, SCHEDULE, False, [], waits=True, then=then))


def test_a_report_skips_a_locked_schedule_that_no_worker_has_reported(stage):
    stage.conn.execute(
        """delete from schedule_report where instance = 'old';
        update declared_schedule
        set instance = null, queues = null, declared_at = now() - interval '1 minute'"""
    )
    queues = "queues from declared_schedule"
    stage.race(Race([], lock_all("declared_schedule"), REPORT_NEW, True, [], then={queues: None}))
    assert stage.select(REPORT_NEW, queues) == ["q"]


def test_a_report_skips_the_locked_report_of_a_stopped_worker(stage):
    start = late("report_schedules('next', '{q}', '{}')")
    left = "count(*) from schedule_report where stopped"
    stage.race(Race([STOP_OLD], lock_all("schedule_report"), start, True, [], then={left: 1}))
    assert stage.select(start, left) == 0
