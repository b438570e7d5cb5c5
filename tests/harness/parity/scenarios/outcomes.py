"""The fields, results, progress and exceptions of jobs and batches."""

import asyncio
import logging
import sys
from datetime import timedelta

from harness.parity.scenario import HOUR, dead, note, resolved, retried, scenario
from pgq_sql import AbandonLease, DeadLetter, PauseGroup, PauseLimit, Retry, Snooze


@scenario(
    options={"priority": 3, "group_key": "fields", "headers": {"city": "Kraków"}},
    results=[["plain", 3, "fields", "Kraków", 1, 2, None, None, None, False]],
)
async def fields(job):
    assert job.key == (job.job_id, job.token)
    assert max(job.enqueued_at, job.run_at) <= job.observed_at < job.lease_until
    given = [job.queue, job.priority, job.group_key, job.headers["city"]]
    attempts = [job.attempt, job.max_attempts, job.last_error]
    return [*given, *attempts, job.parent_id, job.children, job.lost.is_set()]


@scenario(results=[{"values": [2**70, 0.1, "é\n", None, True]}])
async def result(_job):
    return {"values": [2**70, 0.1, "é\n", None, True]}


NOT_JSON = "WARNING result dropped: not JSON serializable: "


@scenario(
    log=[NOT_JSON + "$: function is not JSON"],
    in_tasks={"log": [NOT_JSON + "*cannot be converted*"]},
)
async def result_that_is_not_json(_job):
    return lambda: None


@scenario(log=["WARNING result dropped: too large"], in_lab=True)
async def result_too_large(_job):
    return "x" * 2**21


@scenario(jobs=[])
async def not_kept(job):
    job.keep_for(timedelta(0))


@scenario(options={"keep_done": timedelta(0)}, results=[1])
async def kept(job):
    job.keep_for(HOUR)
    return 1


@scenario(**retried("OSError: once"), notes=[[None, True, 1], [1, True, 2]], progress=[2])
async def progress(job):
    earlier = await resolved(job.get_progress())
    note(job, [earlier, job.set_progress(job.attempt), await resolved(job.get_progress())])
    if job.attempt == 1:
        raise OSError("once")


@scenario(log=["WARNING 3 items"])
async def application_log(job):
    logging.getLogger("shop").warning("%d items", 3, extra={"job_id": job.job_id})


@scenario(**retried("later"), results=["later"])
async def retry(job):
    if job.attempt == 1:
        raise Retry(reason="later")
    return job.last_error


@scenario(**retried("retry") | {"jobs": ["scheduled 1"], "counts": "retried"})
async def retry_with_delay(_job):
    raise Retry(HOUR)


@scenario(
    jobs=["dead 2"],
    errors=["OSError: 1", "OSError: 2"],
    log=["WARNING will be retried: OSError: 1", "ERROR dead-lettered: OSError: 2"],
    counts="retried dead",
)
async def all_attempts_fail(job):
    raise OSError(job.attempt)


@scenario(**dead("declined"))
async def dead_letter(_job):
    raise DeadLetter("declined") from OSError("the cause")


@scenario(**dead("PermissionError: fatal"))
async def dead_letter_on(_job):
    raise PermissionError("fatal")


@scenario(**dead("*declined*"))
async def exception_group(_job):
    raise ExceptionGroup("several", [Snooze(HOUR), DeadLetter("declined")])


@scenario(**dead("SystemExit: 3"), options={"max_attempts": 1})
async def system_exit(_job):
    sys.exit(3)


@scenario(**dead("KeyboardInterrupt*"), options={"max_attempts": 1})
async def keyboard_interrupt(_job):
    raise KeyboardInterrupt


@scenario(**dead("*CancelledError*"), options={"max_attempts": 1})
async def own_cancellation(_job):
    raise asyncio.CancelledError


@scenario(jobs=["scheduled 0"], counts="released")
async def snooze(_job):
    raise Snooze(HOUR)


@scenario(jobs=["scheduled 0"], counts="released")
async def pause_without_group(_job):
    raise PauseGroup(HOUR)


@scenario(
    options={"group_key": "paused"},
    notes=[1, 1],
    counts="released acked",
    progress=[1],
    log=["INFO group 'paused' paused for *"],
)
async def pause_group(job):
    note(job, job.attempt)
    if not await resolved(job.get_progress()):
        job.set_progress(1)
        raise PauseGroup(timedelta(milliseconds=200))


@scenario(
    options={"group_key": "limited"},
    notes=[1, 1],
    counts="released acked",
    progress=[1],
    log=["INFO limit provider paused for *"],
)
async def pause_limit(job):
    note(job, job.attempt)
    if not await resolved(job.get_progress()):
        job.set_progress(1)
        raise PauseLimit("provider", timedelta(milliseconds=200))


ABANDONED = {
    "options": {"visibility_timeout": timedelta(seconds=3)},
    "jobs": ["done 2"],
    "log": ["WARNING *abandon*"],
    "in_lab": True,
}


@scenario(**ABANDONED, errors=["lease expired"], counts="lost acked")
async def abandon_lease(job):
    if job.attempt == 1:
        raise AbandonLease


@scenario(
    **ABANDONED | {"log": ["WARNING will be retried: retry", *ABANDONED["log"]]},
    errors=["retry", "lease expired"],
    steps=["restart saved None"],
    counts="retried lost acked",
)
async def abandon_lease_after_restart(job):
    if job.attempt == 1:
        raise Retry
    if job.last_error == "retry":
        await resolved(job.step("restart", lambda: None, restart_attempts=True))
        raise AbandonLease


@scenario(
    batch=4,
    jobs=["done 1", "dead 1", "scheduled 1", "scheduled 0"],
    results=[4],
    errors=["declined", "retry"],
    log=["ERROR dead-lettered: declined", "WARNING will be retried: retry"],
    counts="acked dead retried released",
)
async def batch_outcomes(batch):
    return [len(batch), DeadLetter("declined"), Retry(HOUR), Snooze(HOUR)]


@scenario(
    batch=2,
    jobs=["dead 1"] * 2,
    errors=["PermissionError: fatal"] * 2,
    log=["ERROR dead-lettered: PermissionError: fatal"] * 2,
    counts="dead dead",
)
async def batch_fails(_batch):
    raise PermissionError("fatal")
