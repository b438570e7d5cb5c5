"""Each function stages an incident, and returns whether the application survives it."""

import time
from datetime import timedelta
from functools import partial

SHORT_TIMEOUT = timedelta(seconds=1)
PATIENCE = 20
"""The seconds without a new attempt after which a worker counts as stalled."""
OUTAGE_SECONDS = 40
"""Longer than the default lease."""
HANGING_CALLS = 50
"""More than a worker replaces, so that one in threads exits."""


def begin(stage, *kinds, **release):
    """Deploy, enqueue the jobs, and return a worker that has started the first."""
    stage.deploy(**release)
    assert stage.enqueue(*kinds), stage.output()
    worker = stage.worker()
    assert stage.until(lambda: stage.count(f"start_{kinds[0]}")), stage.output()
    return worker


def run_until_stalled(stage, kind):
    def has_advanced(starts):
        return stage.count(f"start_{kind}") > starts or stage.is_empty()

    while not stage.is_empty():
        if not stage.until(partial(has_advanced, stage.count(f"start_{kind}")), PATIENCE):
            return


def attempts_of_done_jobs(stage):
    return [attempt for (attempt,) in stage.sql("select attempt from pgq_sql.done_jobs")]


def only_these_run(stage, running, stopped):
    """Return whether a time comes in which the first schedules tick, and the others do not."""

    def is_reached():
        before = {name: stage.count(f"done_{name}") for name in (*running, *stopped)}

        def runs(name):
            return stage.count(f"done_{name}") - before[name]

        assert stage.wait(lambda: min(map(runs, running)) >= 5, 3 * PATIENCE), stage.output()
        return not any(map(runs, stopped))

    return stage.wait(is_reached)


def outage(kind, stage):
    begin(stage, kind)
    assert stage.until(lambda: stage.skipped >= 600 or stage.is_empty()), stage.output()
    stage.repair()
    return stage.until(stage.is_empty) and stage.count(f"done_{kind}") == 1


def long_database_outage(stage):
    begin(stage, "long")
    with stage.database_down():
        time.sleep(OUTAGE_SECONDS)
    assert stage.until(lambda: stage.records_of("long")), stage.output()
    stage.repair()
    return stage.until(stage.is_empty) and len(attempts_of_done_jobs(stage)) == 1


def hanging_calls(stage):
    stage.supervise(begin(stage, *["hang_once"] * HANGING_CALLS, timeout=SHORT_TIMEOUT))
    return stage.until(stage.is_empty) and stage.count("done_hang_once") == HANGING_CALLS


def endless_hang(stage):
    stage.supervise(begin(stage, "hang", timeout=SHORT_TIMEOUT))
    run_until_stalled(stage, "hang")
    stage.enqueue("later")
    return stage.until(lambda: stage.count("done_later") and stage.is_empty(), PATIENCE)


def slow_call(stage):
    timeout = 3 * SHORT_TIMEOUT
    begin(stage, "long", timeout=timeout)
    overlaps = stage.until(lambda: stage.count("start_long") > 1, 4 * timeout.total_seconds())
    stage.repair()
    return not overlaps and stage.until(stage.is_empty) and len(attempts_of_done_jobs(stage)) == 1


def crashing_job(stage):
    stage.supervise(begin(stage, "crash"))
    return stage.until(stage.is_empty) and stage.count("start_crash") <= 6


def deployments(stage):
    worker = begin(stage, "long")
    for killed in range(1, 7):
        worker.terminate()
        worker.join(3)
        worker.kill()
        worker.join()
        stage.expire_leases()
        if stage.is_empty():
            return False
        worker = stage.worker()
        assert stage.until(lambda killed=killed: stage.count("start_long") > killed)
    stage.repair()
    return stage.until(stage.is_empty) and attempts_of_done_jobs(stage) == [1]


def removed_schedule(stage):
    stage.stop(begin(stage, "first", schedules=["kept", "removed"]))
    begin(stage, "second", schedules=["kept"])
    return only_these_run(stage, ["kept"], ["removed"])


def history(stage):
    begin(stage, "first")
    stage.until(stage.is_empty)
    return stage.sql("select keep_until - done_at > '20 hours' from pgq_sql.done_jobs") == [(True,)]


def missing_queue(stage):
    stage.deploy(queue="forgotten")
    stage.worker()
    assert stage.wait(lambda: stage.sql("select from pgq_sql.queues where queue = 'forgotten'"))
    return stage.enqueue("first") and stage.until(lambda: stage.count("done_first"))


def missing_metrics_directory(stage):
    stage.environment["PROMETHEUS_MULTIPROC_DIR"] = str(stage.folder / "missing")
    begin(stage, "first", middleware=["pgq_sql.metrics.timed"])
    stage.until(lambda: stage.is_empty() or stage.count("start_first") > 1)
    return stage.sql("select attempt from pgq_sql.done_jobs") == [(1,)]


INCIDENTS = {
    "outage": partial(outage, "call"),
    "outage in a step": partial(outage, "step"),
    "hanging calls": hanging_calls,
    "endless hang": endless_hang,
    "crashing job": crashing_job,
    "deployments": deployments,
    "removed schedule": removed_schedule,
    "history": history,
    "missing queue": missing_queue,
    "long database outage": long_database_outage,
    "missing metrics directory": missing_metrics_directory,
}
THREADS = {"slow call": slow_call}
