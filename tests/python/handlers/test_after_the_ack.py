"""A handler that has settled its own job no longer depends on the lease."""

import asyncio
import logging
import time

import pytest

from pgq_sql import BatchConsumer, Consumer, JobWaiting
from support.worker.handlers import (
    SECOND,
    WAIT_TIMEOUT,
    assert_stopped,
    every_runner,
    every_worker,
    hang,
    note,
    notes,
    outcomes,
    own_transaction,
    resolved,
    transaction,
    write,
)
from support.worker.modes import Mode

LEASE = 2 * SECOND
QUEUE_OPTIONS = {"max_attempts": 2, "visibility_timeout": LEASE}
WAYS = ("transaction", "ack", "wait")


async def settle(job, way):
    if way == "transaction":
        async with transaction(job) as conn:
            await write(conn, job)
    elif way == "ack":
        async with own_transaction(job) as conn:
            await write(conn, job)
            await resolved(job.ack(conn=conn))
    else:
        note(job.job_id, "written")
        with pytest.raises(JobWaiting):
            await resolved(job.wait_for("approval"))


async def outlive_the_lease(*jobs):
    await asyncio.sleep(LEASE.total_seconds() + 0.7)
    for job in jobs:
        note(job.job_id, "lost" if job.lost else "finished")


async def settle_and_continue(job):
    await settle(job, job.payload)
    await outlive_the_lease(job)


async def commit_batch_and_continue(batch):
    async with transaction(batch) as conn:
        for job in batch:
            await write(conn, job)
    await outlive_the_lease(*batch)


@every_runner
@pytest.mark.parametrize("way", WAYS)
def test_a_handler_continues_past_its_old_lease(mode, client, conn, caplog, way):
    job_id = client.enqueue("q", way).job_id
    report = mode.run(client, settle_and_continue)
    assert notes(conn, job_id) == ["written", "finished"]
    if way == "wait":
        assert outcomes(report) == {"released": 1}
        assert [(job.state, job.attempt) for job in client.list_jobs()] == [("scheduled", 0)]
    else:
        assert outcomes(report) == {"acked": 1}
        assert [(job.state, job.attempt) for job in client.list_jobs()] == [("done", 1)]
        assert [one.getMessage() for one in caplog.records if one.levelno >= logging.WARNING] == []


@every_runner
def test_a_batch_handler_continues_past_its_old_leases(mode, client, conn):
    jobs = [one.job_id for one in client.enqueue_many("q", [1] if mode.is_drain else [1, 2])]
    report = mode.run(client, BatchConsumer(commit_batch_and_continue))
    assert [notes(conn, job_id) for job_id in jobs] == [["written", "finished"]] * len(jobs)
    assert outcomes(report) == {"acked": len(jobs)}


async def coroutine_task(job, way):
    await settle(job, way)
    await outlive_the_lease(job)


def synchronous_task(job, way):
    asyncio.run(coroutine_task(job, way))


@pytest.mark.parametrize("mode", [Mode("threads", True), Mode("loop", True)], ids=str)
def test_tasks_of_both_kinds_continue(mode, client, conn):
    """A worker runs a task of the other kind in a thread or a shared event loop."""
    functions = (coroutine_task, synchronous_task)
    jobs = [mode.enqueue(client, function, way) for function in functions for way in WAYS]
    report = mode.run(client, concurrency=len(jobs))
    assert [notes(conn, job_id) for job_id in jobs] == [["written", "finished"]] * len(jobs)
    assert outcomes(report) == {"acked": 4, "released": 2}


async def settle_and_hang(job):
    await settle(job, job.payload)
    await outlive_the_lease(job)
    await hang(job)


@every_worker
def test_the_timeout_still_applies(mode, client, conn):
    """The timeout is longer than the lease, so it must outlast the end of the renewals."""
    jobs = [client.enqueue("q", way).job_id for way in WAYS]
    consumer = Consumer(settle_and_hang, timeout=LEASE + 3 * SECOND)
    began = time.monotonic()
    report = mode.run(client, consumer, concurrency=len(jobs))
    assert consumer.timeout.total_seconds() <= time.monotonic() - began < WAIT_TIMEOUT
    assert outcomes(report) == {"acked": 2, "released": 1}
    assert [job.state for job in client.list_jobs()] == ["done", "done", "scheduled"]
    for job_id in jobs:
        assert_stopped(mode, conn, job_id, after=["written", "finished"])


async def roll_back_once(job):
    async with own_transaction(job) as conn:
        await write(conn, job, f"attempt {job.attempt}")
        await resolved(job.ack(conn=conn))
        if job.attempt > 1:
            return
        if job.payload == "raises":
            raise ValueError("boom")
        await resolved(conn.rollback())
    if job.payload == "continues":
        await outlive_the_lease(job)


@every_runner
def test_an_ack_that_is_rolled_back_leads_to_a_retry(mode, client, conn):
    jobs = [client.enqueue("q", then).job_id for then in ("raises", "returns")]
    assert outcomes(mode.run(client, roll_back_once)) == {"acked": 2, "retried": 2}
    assert [notes(conn, job_id) for job_id in jobs] == [["attempt 2"]] * 2


@every_worker
def test_a_handler_that_continues_after_a_rollback_is_retried(mode, client, conn):
    job_id = client.enqueue("q", "continues").job_id
    report = mode.run(client, roll_back_once)
    assert (report.acked, report.retried + report.lost) == (1, 1)
    assert [one for one in notes(conn, job_id) if one.startswith("attempt")] == ["attempt 2"]
