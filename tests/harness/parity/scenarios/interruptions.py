"""Handlers that a timeout, a cancel, a lost lease or a shutdown stops."""

import os
import signal
from contextlib import suppress
from functools import partial

from harness.parity.scenario import (
    HOUR,
    MOMENT,
    PATIENCE,
    TIMED_OUT,
    TIMEOUT,
    client,
    dead,
    entered,
    execute,
    for_step,
    hang,
    own_transaction,
    pause,
    resolved,
    retried,
    scenario,
    write,
)
from pgq_sql import JobWaiting

# On a busy machine, the timeout could come before the part that these scenarios test.
TIMED = {"timed": True, "in_lab": True}
LOST = {"hangs": True, "log": ["WARNING lease lost*"], "counts": "lost"}


@scenario(**dead(TIMED_OUT), options={"max_attempts": 1}, **TIMED, hangs=True)
async def timeout(job):
    await hang(job)


@scenario(**retried(TIMED_OUT), **TIMED, hangs=True, steps=["first saved 1"], progress=[1])
async def timeout_after_step(job):
    await resolved(job.step("first", lambda: job.attempt))
    if job.attempt == 1:
        job.set_progress(1)
        await hang(job)


@scenario(
    **dead(TIMED_OUT) | {"counts": "released dead"},
    **TIMED,
    options={"max_attempts": 1},
    hangs=True,
    steps=["*divide* saved *", "rest timed out None"],
)
async def timeout_after_replayed_failure(job):
    with suppress(ZeroDivisionError):
        await resolved(job.step("divide", lambda: 1 / 0))
    await resolved(job.sleep("rest", MOMENT))
    await hang(job)


async def block_once(job, conn):
    """Stay in a statement that holds a lock, which the second attempt needs."""
    await execute(conn, "select pg_advisory_xact_lock(%s)", job.job_id)
    await write(job, conn)
    if job.attempt == 1:
        await execute(conn, "select pg_sleep(%s)", PATIENCE)


@scenario(**retried(TIMED_OUT), **TIMED, rows=["{level}"])
async def timeout_in_transaction(job):
    async with entered(job.transaction()) as conn:
        await block_once(job, conn)


@scenario(**retried(TIMED_OUT), **TIMED, rows=["{level}"], batch=1)
async def timeout_in_batch_transaction(batch):
    async with entered(batch.transaction()) as conn:
        await block_once(batch[0], conn)


@scenario(**retried(TIMED_OUT), **TIMED, rows=["{level}"], steps=["block saved None"])
async def timeout_in_transactional_step(job):
    await resolved(job.transactional_step("block", for_step(job, partial(block_once, job))))


@scenario(**TIMED, hangs=True, log=[f"ERROR handler failed after the ack: {TIMED_OUT}"])
async def timeout_after_ack(job):
    async with own_transaction(job) as conn:
        await resolved(job.ack(conn=conn))
    await hang(job)


@scenario(
    **TIMED,
    hangs=True,
    jobs=["scheduled 0"],
    steps=["rest waiting None"],
    log=["WARNING the job waits, but *"],
    counts="released",
)
async def timeout_after_wait(job):
    try:
        await resolved(job.sleep("rest", HOUR))
    except JobWaiting:
        await hang(job)


@scenario(
    jobs=["done 2"],
    errors=["max_run_time of * exceeded"],
    log=["WARNING max_run_time exceeded"],
    counts="lost acked",
    options={"max_run_time": TIMEOUT},
    hangs=True,
    in_lab=True,
)
async def max_run_time(job):
    if job.attempt == 1:
        await hang(job)


@scenario(**LOST, jobs=["cancelled 1"])
async def cancel(job):
    client.cancel(job.job_id)
    await hang(job)


@scenario(**LOST, jobs=["cancelled 1"], in_lab=True)
async def cancel_in_transactional_step(job):
    async def work(conn):
        await write(job, conn)
        await cancel(job)

    await resolved(job.transactional_step("write", for_step(job, work)))


@scenario(jobs=["cancelled 1"], log=["WARNING *"], counts="lost", in_lab=True)
async def step_after_cancel(job):
    await resolved(job.step("cancel", lambda: client.cancel(job.job_id)))


@scenario(
    jobs=["cancelled 1"],
    log=["WARNING will be retried: *JobNotFound*", "WARNING retry returned gone"],
    counts="lost",
    in_lab=True,
)
async def transaction_after_cancel(job):
    client.cancel(job.job_id)
    async with entered(job.transaction()) as conn:
        await write(job, conn)


@scenario(
    batch=2, jobs=["cancelled 1", "done 1"], log=LOST["log"], counts="lost acked", in_lab=True
)
async def cancel_in_batch(batch):
    client.cancel(batch[0].job_id)
    while not batch[0].lost:
        await pause(batch[0], 0.05)


@scenario(**LOST, options={"visibility_timeout": 2 * TIMEOUT}, jobs=["scheduled 0"], in_lab=True)
async def lost_lease(job):
    client.release(job.job_id, job.token, delay=HOUR)
    await hang(job)


def stop_worker():
    os.kill(int(os.environ["PARITY_WORKER"]), signal.SIGTERM)


UNFINISHED = "WARNING the worker stops before the handler has finished"
STOPS = {"stops_worker": True, "in_lab": True}


@scenario(
    **STOPS,
    hangs=True,
    jobs=["ready 0"],
    progress=[1],
    counts="released",
    log=[f"{UNFINISHED}; the job will run again"],
)
async def shutdown(job):
    job.set_progress(1)
    stop_worker()
    await hang(job)


@scenario(**STOPS, hangs=True, rows=["{level}"], log=[f"{UNFINISHED}; *ack*"])
async def shutdown_after_ack(job):
    async with entered(job.transaction()) as conn:
        await write(job, conn)
    stop_worker()
    await hang(job)


@scenario(**STOPS, jobs=["ready 0"], steps=["first saved None"], counts="released")
async def shutdown_between_steps(job):
    stop_worker()
    half_of_drain = for_step(job, partial(pause, job, TIMEOUT.total_seconds() / 2))
    await resolved(job.step("first", half_of_drain))
    await resolved(job.step("second", lambda: None))
