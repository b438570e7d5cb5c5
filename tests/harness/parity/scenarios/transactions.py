"""Transactions of jobs, batches and steps. The lab runs them at every default isolation level."""

from functools import partial

from harness.parity.scenario import (
    MOMENT,
    entered,
    execute,
    for_step,
    note,
    own_transaction,
    pause,
    resolved,
    retried,
    scenario,
    write,
)
from harness.parity.setups import LEVELS
from pgq_sql import Retry

TWO_ACKED = {"batch": 2, "jobs": ["done 1"] * 2, "counts": "acked acked"}
COUNT = "select count(*) from written where job_id = %s"


def at_each_level(**fields):
    """Register a scenario that receives an isolation level, and commits one row at that level."""

    def register(function):
        for level in LEVELS:
            scenario(level, rows=[level], **fields)(function)
        return function

    return register


@scenario(**retried("OSError: once"), rows=["{level}"], results=[2], progress=[2])
async def job_transaction(job):
    async with entered(job.transaction()) as conn:
        await write(job, conn)
        job.set_progress(job.attempt)
        await resolved(job.ack(conn=conn, result=job.attempt))
        if job.attempt == 1:
            raise OSError("once")


@scenario(rows=["{level}"], log=["ERROR handler failed after the ack: OSError: late"])
async def failure_after_commit(job):
    async with entered(job.transaction()) as conn:
        await write(job, conn)
    assert not job.set_progress(1)
    raise OSError("late")


@scenario(**retried("*UniqueViolation: *"), rows=["{level}"])
async def failed_commit(job):
    async with entered(job.transaction()) as conn:
        await write(job, conn)
        if job.attempt == 1:
            await execute(conn, "insert into checked_at_commit values (1), (1)")


@scenario(rows=["{level}"] * 2, steps=["long saved None"], progress=[1], in_lab=True)
async def progress_in_long_transactions(job):
    async def work(conn):
        await write(job, conn)
        job.set_progress(1)
        await pause(job, 0.8)  # longer than the worker keeps a progress unwritten

    await resolved(job.transactional_step("long", for_step(job, work)))
    async with entered(job.transaction()) as conn:
        await work(conn)


@scenario(rows=["{level}"] * 2, **TWO_ACKED)
async def batch_transaction(batch):
    async with entered(batch.transaction()) as conn:
        for job in batch:
            await write(job, conn)


@at_each_level(**TWO_ACKED)
async def batch_sets(level, batch):
    async with entered(batch.transaction()) as conn:
        await execute(conn, f"set transaction isolation level {level}")
        await write(batch[0], conn)


@at_each_level(**retried("OSError: once"), results=[2])
async def own_ack_at(level, job):
    async with own_transaction(job, level) as conn:
        await write(job, conn)
        await resolved(job.ack(conn=conn, result=job.attempt))
        if job.attempt == 1:
            raise OSError("once")


@scenario(rows=["read committed"], log=["ERROR handler failed after the ack: OSError: late"])
async def failure_after_own_ack(job):
    async with own_transaction(job) as conn:
        await write(job, conn)
        await resolved(job.ack(conn=conn))
    raise OSError("late")


@scenario(
    **retried("OSError: once") | {"jobs": ["done 1"], "counts": "retried released acked"},
    rows=["{level}"],
    steps=["write saved 2", "rest timed out None"],
    notes=[1, 2],
)
async def transactional_step(job):
    async def work(conn):
        note(job, job.attempt)
        await write(job, conn)
        if job.attempt == 1:
            raise OSError("once")
        return job.attempt

    function = for_step(job, work)
    await resolved(job.transactional_step("write", function, type=int, restart_attempts=True))
    await resolved(job.sleep("rest", MOMENT))


@at_each_level(steps=["write saved None"])
async def step_sets(level, job):
    async def work(conn):
        await execute(conn, f"set transaction isolation level {level}")
        await write(job, conn)

    await resolved(job.transactional_step("write", for_step(job, work), max_attempts=1))


@scenario(rows=["read committed"], steps=["count saved 1"])
async def step_locks_before_its_snapshot(job):
    async def count(conn):
        async with own_transaction(job) as other:
            await write(job, other)
        await execute(conn, "lock table written in share mode")
        return await execute(conn, COUNT, job.job_id)

    await resolved(job.transactional_step("count", for_step(job, count)))


@at_each_level(**retried("retry"), steps=["write saved None"])
async def own_step_at(level, job):
    async with own_transaction(job, level) as conn:
        await resolved(job.step("write", for_step(job, partial(write, job, conn)), conn=conn))
    if job.attempt == 1:
        raise Retry


@scenario(**retried("*SerializationFailure: *"), rows=["serializable"], steps=["change saved None"])
async def serialization_failure(job):
    async def change(conn):
        await execute(conn, "set transaction isolation level serializable")
        await write(job, conn)
        if job.attempt == 1:
            async with own_transaction(job) as other:
                await execute(other, "update counter set n = n + 1")
        await execute(conn, "update counter set n = n + 1")

    await resolved(job.transactional_step("change", for_step(job, change)))
