"""Incidents of schedules, which tick every second. Each returns whether the manual holds."""

from functools import partial

from lab.week.incidents import PATIENCE, SHORT_TIMEOUT, only_these_run
from support.pages import set_clock

HOUR = 3600
OLD, NEW = ["kept", "removed"], ["kept", "added"]
AHEAD = "schedule ahead of the clock"


def troubled_schedule(kind, stage, **task):
    stage.deploy(schedules=[kind], **task)
    stage.supervise(stage.worker())
    assert stage.wait(lambda: stage.count(f"start_{kind}") > 50), stage.output()
    assert stage.enqueue("later"), stage.output()
    assert stage.wait(lambda: stage.count("done_later"), PATIENCE), "another job does not run"
    stage.repair()
    return stage.wait(lambda: stage.count(f"done_{kind}"), PATIENCE)


def rollback(stage):
    stage.stop(_release(stage, OLD))
    worker = _release(stage, NEW)
    assert only_these_run(stage, NEW, ["removed"]), stage.output()
    stage.stop(worker)
    _release(stage, OLD)
    return only_these_run(stage, OLD, ["added"])


def normal_rollout(stage):
    stage.stop(_release(stage, OLD))
    _release(stage, NEW)
    restarted = _release(stage, OLD)
    assert only_these_run(stage, [*OLD, *NEW], []), stage.output()
    stage.stop(restarted)
    return only_these_run(stage, NEW, ["removed"])


def corrected_clock(stage):
    early_tick = "select from pgq_sql.schedules where last_run_at > now() + '7 hours'"
    _release(stage, ["poll"])
    _move_clock(stage, hours=8)
    assert stage.wait(lambda: stage.sql(early_tick)), stage.output()
    set_clock(stage, "clock_timestamp()", 0)
    hints = stage.sql(f"select hint from pgq_sql.doctor() where finding = '{AHEAD}'")
    assert hints, "no finding"
    runs = stage.count("done_poll")
    stage.execute(hints[0][0].rpartition("run: ")[2])
    continues = stage.wait(lambda: stage.count("done_poll") > runs + 2, PATIENCE)
    return continues and AHEAD not in stage.warnings()


def _release(stage, schedules):
    """Return a worker that has declared these schedules and sent its first report."""
    stage.deploy(schedules=schedules)
    worker = stage.worker()
    report = f"select from pgq_sql.workers where pid = {worker.pid}"
    assert stage.wait(lambda: stage.sql(report)), stage.output()
    return worker


def _move_clock(stage, hours):
    """Set the queue's clock ahead, and wait until the running workers have reported again."""
    live = "select pid from pgq_sql.workers where state = 'live' order by pid"
    before = stage.sql(live)
    set_clock(stage, "clock_timestamp()", hours * HOUR)
    assert stage.wait(lambda: stage.sql(live) == before), stage.output()


SCHEDULES = {
    "failing schedule": partial(troubled_schedule, "call"),
    "hanging schedule": partial(troubled_schedule, "long", timeout=SHORT_TIMEOUT),
    "rollback of a schedule": rollback,
    "normal rollout": normal_rollout,
    "corrected clock": corrected_clock,
}
