"""The warnings about a blocked event loop and about its exhausted executor."""

import asyncio
import ctypes
import logging
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest

from pgq_sql import AsyncClient, AsyncWorker, Client, Consumer
from pgq_sql.tasks import Tasks
from support.postgres.servers import wait_until
from support.worker.workers import WAIT_TIMEOUT, messages, set_timings

BLOCKED, EXHAUSTED = "event loop has been blocked", "default executor"
TIMEOUT = timedelta(seconds=0.1)


@pytest.fixture(autouse=True)
def queues(monkeypatch, database):
    set_timings(monkeypatch, loop_check=0.02, cancel_grace=0.3)
    with Client(database) as client:
        for queue in ("a", "b", "default"):
            client.create_queue(queue, max_attempts=1)


@pytest.fixture(params=["asyncio", "uvloop"])
def work(request, database):
    """Return a function that runs one worker for each mapping, all in one loop."""

    async def main(mappings, jobs):
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
        async with AsyncClient(database) as client:
            for queue in jobs:
                await client.enqueue(queue)
            workers = [AsyncWorker(client, one) for one in mappings]
            await asyncio.gather(*(one.run(until_idle=True) for one in workers))

    run = pytest.importorskip(request.param).run
    return lambda *mappings, jobs: run(main(mappings, jobs))


def logged(caplog, text, level=logging.WARNING):
    return [one for one in messages(caplog.records, level) if text in one]


def block_until(caplog, text, level=logging.WARNING):
    wait_until(lambda: logged(caplog, text, level), WAIT_TIMEOUT)


def test_workers_on_one_loop_name_the_blocker_once(work, database, caplog):
    victim_started, unblocked = asyncio.Event(), asyncio.Event()

    async def blocker(_):
        async with AsyncClient(database) as client:
            await client.enqueue("b")
            await victim_started.wait()
            try:
                block_until(caplog, "block_until")
                block_until(caplog, "unhealthy", logging.ERROR)
            finally:
                unblocked.set()

    async def victim(_):
        victim_started.set()
        await unblocked.wait()

    async def keep_running(_):
        await unblocked.wait()

    second = {"b": Consumer(victim, timeout=TIMEOUT), "default": keep_running}
    work({"a": blocker}, second, jobs=["a", "default"])
    (warning,) = logged(caplog, "block_until")
    assert warning.startswith("job 1 in queue a: the event loop has been blocked")
    (error,) = logged(caplog, "unhealthy", logging.ERROR)
    assert "blocked by job 1" in error
    assert "--processes" not in error


@pytest.mark.slow
def test_a_victim_of_consecutive_blocks_is_not_blamed(work, monkeypatch, caplog):
    set_timings(monkeypatch, loop_check=0.7)
    timeout = timedelta(seconds=1)

    def first_block(job):
        time.sleep(0.85)  # lets a ping precede the second block, which the cancellation follows
        asyncio.get_running_loop().call_soon(wait_until, reports, WAIT_TIMEOUT)
        wait_until(lambda: job.lost, WAIT_TIMEOUT)

    def reports():
        return [one for one in caplog.messages if "unhealthy" in one or "abandoned" in one]

    async def victim(job):
        asyncio.get_running_loop().call_soon(first_block, job)
        await asyncio.Event().wait()

    work({"a": Consumer(victim, timeout=timeout)}, jobs="a")
    assert "--processes" not in reports()[0]


def test_a_blocker_that_times_out_is_not_a_victim(work, caplog):
    async def blocker(_):
        block_until(caplog, "unhealthy", logging.ERROR)

    work({"a": Consumer(blocker, timeout=TIMEOUT)}, jobs="a")
    assert logged(caplog, "consider --processes", logging.ERROR)


def test_no_job_is_blamed_for_a_callback(work, caplog):
    async def handle(_):
        asyncio.get_running_loop().call_soon(block_until, caplog, "block_until")
        await asyncio.sleep(0)

    work({"a": handle}, jobs="a")
    (warning,) = logged(caplog, "block_until")
    assert "no job's handler holds it" in warning


def test_the_caller_of_a_blocking_client_is_located(work, database, caplog):
    class SlowPayloads(list):
        def __iter__(self):
            block_until(caplog, "block_until")
            return super().__iter__()

    async def route():
        with Client(database) as client:
            client.enqueue_many("b", SlowPayloads([1]))

    async def handle(_):
        await asyncio.Task(route())  # like a request, it does not get the task wrapper of a job

    work({"a": handle}, jobs="a")
    (warning,) = logged(caplog, "block_until")
    assert warning.split(", from ")[-1].startswith("route (")


def test_an_async_task_of_a_sync_worker_is_named(database, caplog):
    with Client(database) as client:
        tasks = Tasks(client)

        @tasks.task(name="render")
        async def render() -> None:
            block_until(caplog, "block_until")

        render.enqueue()
        tasks.worker().run(until_idle=True)
    (warning,) = logged(caplog, "block_until")
    assert f"task render: the {BLOCKED}" in warning


@pytest.mark.parametrize(("timeout", "own_timeout"), [(TIMEOUT, None), (None, 0.1)])
def test_an_exhausted_executor_is_reported_once(work, caplog, timeout, own_timeout):
    release = threading.Event()

    async def hang(_):
        await asyncio.wait_for(asyncio.to_thread(release.wait, WAIT_TIMEOUT), own_timeout)

    async def observe(_):
        async with asyncio.timeout(WAIT_TIMEOUT):
            while not logged(caplog, EXHAUSTED):
                await asyncio.sleep(0.01)
        release.set()

    work({"a": Consumer(hang, timeout=timeout), "b": observe}, jobs="aaab")
    (warning,) = logged(caplog, EXHAUSTED)
    assert "--processes" in warning


@pytest.mark.slow
def test_a_pause_of_all_threads_causes_no_warning(work, monkeypatch, caplog):
    set_timings(monkeypatch, loop_check=1.0)

    async def hang(_):
        await asyncio.Event().wait()

    async def pause(_):
        time.sleep(1.2)  # leaves a ping and a probe unanswered
        ctypes.PyDLL(None).sleep(6)  # holds the GIL, so no thread runs, as in a suspended process
        await asyncio.sleep(0.1)

    work({"a": Consumer(hang, timeout=TIMEOUT), "b": pause}, jobs="ab")
    assert not logged(caplog, BLOCKED)
    assert not logged(caplog, EXHAUSTED)
