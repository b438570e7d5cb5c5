"""The database rejects a renewal before the handler has read the response to its own ack."""

import asyncio
import os
from contextlib import asynccontextmanager

import psycopg
import pytest

from pgq_sql import AsyncRunningJob, BatchConsumer, Client, LeaseLost
from pgq_sql.worker._core._leases import Leases
from pgq_sql.worker._job import _ack, _children
from support.worker.handlers import (
    HOUR,
    SECOND,
    assert_stopped,
    connect,
    every_worker,
    hang,
    in_runners,
    note,
    notes,
    outcomes,
    resolved,
    until_noted,
    wait_for_note,
)

QUEUE_OPTIONS = {"visibility_timeout": 60 * SECOND}
OFTEN = {"renew_interval": SECOND / 20}
REJECTED = "renewal rejected"


@pytest.fixture(autouse=True)
def noted_rejections(monkeypatch):
    """Note each job's first rejected renewal, after the worker has acted on it."""
    renew, noted = Leases._renew, set()

    def renew_and_note(self, jobs, lock_timeout):
        renew(self, jobs, lock_timeout)
        for job in jobs:
            if job._claim.no_renewal_before and job.job_id not in noted:
                noted.add(job.job_id)
                note(job.job_id, REJECTED)

    monkeypatch.setattr(Leases, "_renew", renew_and_note)
    for module in (_ack, _children):
        monkeypatch.setattr(module, "resolved", module.resolved)  # undoes `delay_response`


def delay_response(job, instead=None):
    """In the handler's process, withhold the response to an ack until a renewal is rejected.

    A coroutine function `instead` receives the call's awaitable and replaces it.
    """

    async def delayed(call):
        rows = await (instead or resolved)(call)
        if {"acked", "lost", "gone"} & set(rows[0]):
            if isinstance(job, AsyncRunningJob):
                await until_noted(job, REJECTED)
            else:
                with connect() as conn:
                    wait_for_note(conn, job.job_id, REJECTED)
        return rows

    _ack.resolved = _children.resolved = delayed


@asynccontextmanager
async def autocommit(job):
    kind = psycopg.AsyncConnection if isinstance(job, AsyncRunningJob) else psycopg.Connection
    conn = await resolved(kind.connect(os.environ["PGQ_DSN"], autocommit=True))
    try:
        yield conn
    finally:
        await resolved(conn.close())


async def acks_and_continues(job):
    delay_response(job)
    if job.payload == "parent":
        with Client() as client:
            client.enqueue("parts", parent_id=job.job_id)
    result = {"result": 7} if job.payload == "result" else {}
    async with autocommit(job) as conn:
        await resolved(job.ack(conn=conn, **result))
    await asyncio.sleep(0)
    note(job.job_id, "lost" if job.lost else "continued")


async def acks_each(batch):
    for job in batch:
        await acks_and_continues(job)


@every_worker
@pytest.mark.parametrize(
    "consumer", [acks_and_continues, BatchConsumer(acks_each)], ids=["job", "batch"]
)
def test_a_handler_continues_after_an_ack_that_commits_by_itself(mode, client, conn, consumer):
    client.create_queue("parts")
    jobs = client.enqueue_many("q", ["plain", "result", "parent"])
    assert outcomes(mode.run(client, consumer, **OFTEN)) == {"acked": 3}
    assert [notes(conn, job.job_id) for job in jobs] == [[REJECTED, "continued"]] * 3
    assert [client.get_job(job.job_id).state for job in jobs] == ["done", "done", "waiting"]


def adds_a_child_that_ends(job):
    if job.children is not None:
        return "second run"
    delay_response(job)
    with Client() as client:
        client.enqueue("parts", parent_id=job.job_id)
        (child,) = client.claim("parts", "other")
        client.ack(child.job_id, child.token)
    return None


@every_worker
def test_a_parent_that_runs_again_is_not_lost(mode, client, conn):
    client.create_queue("parts")
    job_id = client.enqueue("q").job_id
    assert outcomes(mode.run(client, adds_a_child_that_ends, **OFTEN)) == {"acked": 2}
    assert (notes(conn, job_id), client.wait(job_id, 0)) == ([REJECTED], "second run")


async def loses_its_job_during_the_ack(job):
    async def after_the_loss(call):
        with Client() as client:
            if job.payload == "lost":
                client.release(job.job_id, job.token, delay=HOUR)
            else:
                client.dead_letter(job.job_id, job.token, "by an operator")
        if job.payload == "no response":
            await until_noted(job, REJECTED)
            await conn.close()
        return await call

    delay_response(job, after_the_loss)
    async with autocommit(job) as conn:
        with pytest.raises(psycopg.OperationalError if job.payload == "no response" else LeaseLost):
            await job.ack(conn=conn)
    await hang(job)


@in_runners("loop")
@pytest.mark.parametrize("response", ["lost", "gone", "no response"])
def test_a_failed_ack_does_not_hide_a_lost_lease(mode, client, conn, caplog, response):
    job_id = client.enqueue("q", response).job_id
    assert outcomes(mode.run(client, loses_its_job_during_the_ack, **OFTEN)) == {"lost": 1}
    assert_stopped(mode, conn, job_id, after=[REJECTED])
    assert "lease lost while the handler was running" in caplog.text
