"""Each function stages an incident, and returns whether the application survives it."""

from datetime import timedelta
from functools import partial

SHORT_TIMEOUT = timedelta(seconds=1)
PATIENCE = 20
"""The seconds without a new attempt after which a worker counts as stalled."""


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


def outage(kind, stage):
    begin(stage, kind)
    assert stage.until(lambda: stage.skipped >= 600 or stage.is_empty()), stage.output()
    stage.repair()
    return stage.until(stage.is_empty) and stage.count(f"done_{kind}") == 1


def hanging_calls(stage):
    begin(stage, *["hang_once"] * 10, timeout=SHORT_TIMEOUT)
    run_until_stalled(stage, "hang_once")
    return stage.count("done_hang_once") >= 10


def endless_hang(stage):
    begin(stage, "hang", timeout=SHORT_TIMEOUT)
    run_until_stalled(stage, "hang")
    stage.enqueue("later")
    return stage.until(lambda: stage.count("done_later") and stage.is_empty(), PATIENCE)


def crashing_job(stage):
    worker = begin(stage, "crash")
    assert stage.until(lambda: not worker.is_alive() or stage.count("start_crash") > 2, 60)
    if worker.is_alive():
        return not stage.is_empty()  # only its child processes die, and the job is retried
    for _ in range(5):
        stage.expire_leases()
        if stage.is_empty():
            return True
        worker = stage.worker()
        assert stage.until(lambda worker=worker: not worker.is_alive())
    stage.expire_leases()
    return stage.is_empty()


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
    return stage.until(stage.is_empty) and stage.count("done_long") == 1


def removed_schedule(stage):
    worker = begin(stage, "first", schedules=["kept", "removed"])
    worker.terminate()
    worker.join()
    begin(stage, "second", schedules=["kept"])
    return stage.sql("select name from pgq_sql.schedules") == [("kept",)]


def history(stage):
    begin(stage, "first")
    stage.until(stage.is_empty)
    return stage.sql("select keep_until - done_at > '20 hours' from pgq_sql.done_jobs") == [(True,)]


def missing_queue(stage):
    stage.deploy(queue="forgotten")
    if not stage.enqueue("first"):
        return "QueueNotFound" in stage.output()
    stage.worker()
    return stage.until(lambda: stage.count("done_first"))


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
}
