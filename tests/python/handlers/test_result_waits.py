"""Handlers that wait for other jobs' results get those results, or the problem is reported."""

import asyncio
import logging
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import timedelta

import pytest

from pgq_sql import AsyncClient, AsyncWorker, Client, Consumer, Worker
from pgq_sql.worker._core import _result_waits
from support.postgres.servers import wait_until
from support.worker.modes import MODES, QUEUE
from support.worker.workers import WAIT_TIMEOUT, messages, running


def wait_for(job, job_id):
    with Client() as client:
        return client.wait(job_id, WAIT_TIMEOUT)


async def async_wait_for(job, job_id):
    async with AsyncClient() as client:
        return await client.wait(job_id, WAIT_TIMEOUT)


def count_down(job, value):
    """Enqueues a job like this one with a lower value, and waits for its result."""
    if not value:
        return 0
    with Client() as client:
        return 1 + client.wait(enqueue_next(client, job, value))


async def async_count_down(job, value):
    if not value:
        return 0
    with Client() as client:
        job_id = enqueue_next(client, job, value)
    async with AsyncClient() as client:
        return 1 + await client.wait(job_id)


def enqueue_next(client, job, value):
    return client.enqueue(QUEUE, job.payload | {"value": value - 1}, headers=job.headers).job_id


@pytest.fixture
def awaited(client, monkeypatch):
    """The id of a job that no worker runs."""
    monkeypatch.setattr(_result_waits, "WARN_AFTER", 0)
    monkeypatch.setattr(_result_waits, "MAX_GAP", WAIT_TIMEOUT)
    client.create_queue("other")
    return client.enqueue("other", {}, keep_done=timedelta(hours=1)).job_id


def warnings(caplog):
    return [one for one in messages(caplog.records, logging.WARNING) if "deadlock" in one]


@contextmanager
def finishing_after_warning(client, caplog):
    """Acts as another worker, which runs the awaited job once the warning has been logged."""

    def finish():
        try:
            wait_until(lambda: warnings(caplog), WAIT_TIMEOUT)
        finally:
            (job,) = client.claim("other", "another worker")
            client.ack(job.job_id, job.token, 42)

    with ThreadPoolExecutor(1) as executor:
        finished = executor.submit(finish)
        yield
        finished.result()


# Each kind of child runs once, because it takes a second to start.
WORKERS = [m for m in MODES if not m.is_drain and not (m.in_child and m.typed == m.is_async)]


@pytest.mark.parametrize("mode", WORKERS, ids=str)
def test_all_slots(mode, client, awaited, caplog):
    job_id = mode.enqueue(client, async_wait_for if mode.is_async else wait_for, awaited)
    with finishing_after_warning(client, caplog):
        mode.run(client)
    (warning,) = warnings(caplog)
    assert "in all slots (1) are waiting" in warning
    assert "child jobs" in warning
    assert client.wait(job_id, 0) == 42


@pytest.mark.parametrize("mode", [one for one in MODES if one.is_drain], ids=str)
def test_a_drain_runs_the_awaited_jobs(mode, client):
    # A synchronous handler of an AsyncWorker would block its loop.
    functions = [async_count_down] + [count_down] * (mode.typed or not mode.is_async)
    jobs = [mode.enqueue(client, function, 2) for function in functions]
    assert mode.run(client).acked == 3 * len(jobs)
    assert [client.wait(job_id, 0) for job_id in jobs] == [2] * len(jobs)


def test_a_queues_limit(client, awaited, caplog):
    client.enqueue_many(QUEUE, [awaited] * 2)
    handler = Consumer(lambda job: wait_for(job, job.payload), limit=2)
    with finishing_after_warning(client, caplog):
        assert Worker(client, {QUEUE: handler}).run(until_idle=True).acked == 2
    (warning,) = warnings(caplog)
    assert "the limit of queue q allows (2)" in warning


def test_a_blocked_loop(client, awaited, caplog):
    async def handle(job):
        return wait_for(job, awaited)

    client.enqueue(QUEUE, {})
    with finishing_after_warning(client, caplog):
        asyncio.run(AsyncWorker(AsyncClient(), {QUEUE: handle}).run(until_idle=True))
    assert "blocks its event loop" in warnings(caplog)[0]


def test_no_warning_while_a_slot_is_free(client, awaited, caplog):
    ended = threading.Event()

    def handle(job):
        with pytest.raises(TimeoutError):
            client.wait(awaited, 0.05)
        ended.set()

    client.enqueue(QUEUE, {})
    with running(Worker(client, {QUEUE: handle}, concurrency=2)):
        assert ended.wait(WAIT_TIMEOUT)
    assert warnings(caplog) == []
