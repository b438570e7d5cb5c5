"""Incidents of schedules, which tick every second. Each returns whether the manual holds."""

import re
from functools import partial

from lab.week.incidents import PATIENCE, SHORT_TIMEOUT
from support.pages import set_clock, text_of

HOUR = 3600
OLD, NEW = ["kept", "removed"], ["kept"]
MISSING = "missing schedule"
AHEAD = "schedule ahead of the clock"


def troubled_schedule(kind, stage):
    def has_started_second_job():
        attempts = stage.sql("select max_attempts from pgq_sql.jobs")
        assert attempts in ([], [(5,)]), f"max_attempts of the live jobs: {attempts}"
        return stage.count(f"start_{kind}") > 5

    stage.deploy(schedules=[kind], timeout=2 * SHORT_TIMEOUT)
    stage.worker()
    assert stage.wait(has_started_second_job), stage.output()
    assert stage.enqueue("later"), stage.output()
    assert stage.wait(lambda: stage.count("done_later"), PATIENCE), "another job does not run"
    stage.repair()
    return stage.wait(lambda: stage.count(f"done_{kind}"), PATIENCE)


def guided_rollback(stage):
    option = re.search(r"worker with `(--[\w-]+)`", text_of(stage.setup.rollback_steps))[1]
    stage.stop(_release(stage, OLD))
    stage.stop(_release(stage, NEW))
    assert _names(stage) == NEW
    _release(stage, OLD, option)
    _move_clock(stage, hours=1)
    return _names(stage) == OLD and MISSING not in stage.warnings()


def plain_rollback(stage):
    stage.stop(_release(stage, OLD))
    stage.stop(_release(stage, NEW))
    refused = _release(stage, OLD)
    assert _names(stage) == NEW
    assert "--force-schedules" in stage.output(), "the log names no remedy"
    for hours in 1, 26:
        _move_clock(stage, hours)
        assert MISSING in stage.warnings(), f"no finding after {hours} h"
    stage.stop(refused)
    _release(stage, OLD)
    return _names(stage) == OLD and MISSING not in stage.warnings()


def normal_rollout(stage):
    stage.stop(_release(stage, OLD))
    _release(stage, NEW)
    restarted = _release(stage, OLD)
    during = stage.warnings()
    assert "refused schedules" in during
    stage.stop(restarted)
    _release(stage, NEW)
    _move_clock(stage, hours=1)
    return _names(stage) == NEW and MISSING not in during + stage.warnings()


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


def _release(stage, schedules, *options):
    """Return a worker that has declared these schedules and sent its first report."""
    stage.deploy(schedules=schedules)
    worker = stage.worker(*options)
    report = f"select from pgq_sql.workers where pid = {worker.pid}"
    assert stage.wait(lambda: stage.sql(report)), stage.output()
    return worker


def _move_clock(stage, hours):
    """Set the queue's clock ahead, and wait until the running workers have reported again."""
    live = "select pid from pgq_sql.workers where state = 'live' order by pid"
    before = stage.sql(live)
    set_clock(stage, "clock_timestamp()", hours * HOUR)
    assert stage.wait(lambda: stage.sql(live) == before), stage.output()


def _names(stage):
    return [name for (name,) in stage.sql("select name from pgq_sql.schedules order by name")]


SCHEDULES = {
    "failing schedule": partial(troubled_schedule, "call"),
    "hanging schedule": partial(troubled_schedule, "long"),
    "rollback of a schedule": guided_rollback,
    "rollback without the steps": plain_rollback,
    "normal rollout": normal_rollout,
    "corrected clock": corrected_clock,
}
