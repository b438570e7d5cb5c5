"""Steps, signals, sleeps and child jobs."""

from datetime import date
from functools import partial

from harness.parity.scenario import (
    HOUR,
    MOMENT,
    client,
    dead,
    enqueue_part,
    note,
    resolved,
    retried,
    scenario,
)
from pgq_sql import DeadLetter, JobWaiting, Retry, SignalTimeout, StepFailed


def fail(job, error):
    note(job, "called")
    raise error


@scenario(**retried("retry"), steps=["day saved 2020-01-01"], results=[1])
async def replayed_step(job):
    saved = await resolved(job.step("day", lambda: date(2020, 1, job.attempt), type=date))
    if job.attempt == 1:
        raise Retry
    return saved.day


@scenario(
    errors=["*OSError: down"] * 2,
    log=["WARNING *OSError: down"] * 2,
    steps=["pay failed *"],
    notes=["called"] * 2,
    results=[["pay", "OSError", "down"]],
    counts="released acked",
)
async def step_attempts(job):
    try:
        await resolved(job.step("pay", partial(fail, job, OSError("down")), max_attempts=2))
    except StepFailed as failure:
        return [failure.step, failure.exception, failure.message]


@scenario(
    jobs=["dead 1"],
    errors=["*declined"] * 2,
    log=["WARNING *declined", "ERROR dead-lettered: *declined"],
    steps=["pay failed *51*"],
    notes=["called"],
    counts="dead",
)
async def step_fails_for_good(job):
    await resolved(job.step("pay", partial(fail, job, StepFailed("declined", {"code": 51}))))


@scenario(
    steps=["*pay* saved *", "rest timed out None"],
    notes=["called", "down", "down"],
    counts="released acked",
)
async def caught_step_failure(job):
    try:
        await resolved(job.step("pay", partial(fail, job, OSError("down"))))
    except OSError as error:
        note(job, str(error))
    await resolved(job.sleep("rest", MOMENT))


@scenario(**dead("*InvalidState: *already used*"), steps=["same saved 1"])
async def repeated_name(job):
    for _ in range(2):
        await resolved(job.step("same", lambda: 1))


@scenario(
    jobs=["done 1"] * 2,
    steps=["ask saved None", "answer signalled 2020-01-02", "day delivered 2020-01-02"],
    results=[2],
    counts="released acked acked",
)
async def signal_during_wait(job):
    if waiting := job.payload["part"]:
        client.signal(waiting, "day", "2020-01-02")
        return None
    await resolved(job.step("ask", partial(enqueue_part, job, job.job_id)))
    return (await resolved(job.wait_for("answer", HOUR, signal="day", type=date))).day


@scenario(steps=["no delivered 7", "answer signalled 7"], results=[["no", 7]])
async def signal_before_wait(job):
    client.signal(job.job_id, "no", 7)
    return list(await resolved(job.wait_for_any("answer", ["yes", "no"], type=int)))


@scenario(steps=["answer timed out None"], results=["late"], counts="released acked")
async def signal_timeout(job):
    try:
        await resolved(job.wait_for("answer", MOMENT))
    except SignalTimeout:
        return "late"


@scenario(jobs=["scheduled 0"], steps=["rest waiting None"], progress=[1], counts="released")
async def long_sleep(job):
    job.set_progress(1)
    await resolved(job.sleep("rest", HOUR))


@scenario(
    jobs=["scheduled 0"],
    steps=["rest waiting None"],
    log=["WARNING the job waits, but its handler did not stop cleanly: *"],
    counts="released",
)
async def caught_wait(job):
    try:
        await resolved(job.sleep("rest", HOUR))
    except JobWaiting:
        raise OSError("cleanup") from None


@scenario(
    jobs=["done 1", "done 1", "dead 1"],
    results=[[1, "declined"], 1],
    errors=["declined"],
    log=["ERROR dead-lettered: declined"],
    steps=["add 1 saved None", "add 2 saved None", "wait for children* 2"],
    counts="released acked dead acked",
)
async def waits_for_children(job):
    if job.payload["part"] == 2:
        raise DeadLetter("declined")
    if job.parent_id:
        return 1
    for part in (1, 2):
        add = partial(enqueue_part, job, part, parent_id=job.job_id, on_dead="run")
        await resolved(job.step(f"add {part}", add))
    return [child.result or child.error for child in await resolved(job.wait_for_children())]


@scenario(jobs=["done 1"] * 2, results=[[7], 7], counts="acked acked acked")
async def runs_again_after_children(job):
    if job.parent_id:
        return 7
    if job.children is None:
        return enqueue_part(job, 1, parent_id=job.job_id)
    return [child.result for child in await resolved(job.child_results())]


@scenario(
    batch=2,
    jobs=["done 1"] * 2,
    steps=["each saved 1"] * 2,
    progress=[1, 1],
    counts="acked acked",
)
async def batch_steps(batch):
    for job in batch:
        job.set_progress(await resolved(job.step("each", lambda: 1)))
