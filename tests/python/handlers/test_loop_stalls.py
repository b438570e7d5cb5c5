"""The warning about a blocked event loop."""

import asyncio
import ctypes
import logging
import time
from datetime import timedelta

import pytest

from pgq_sql import AsyncClient, AsyncWorker, Client, Consumer
from pgq_sql.tasks import Tasks
from support.postgres.servers import wait_until
from support.worker.workers import WAIT_TIMEOUT, messages, set_timings

BLOCKED = "event loop has been blocked"
TIMEOUT = timedelta(seconds=0.1)


@pytest.fixture(autouse=True)
def queues(monkeypatch, database):
    set_timings(monkeypatch, loop_check=0.02, cancel_grace=0.3)
    with Client(database) as client:
        for queue in ("a", "b", "default"):
            client.create_queue(queue, max_attempts=1)


@pytest.fixture(params=["asyncio", "uvloop"])
def work(request, database):
    """Return a function that runs a worker until it is idle."""

    async def main(handlers, jobs):
        async with AsyncClient(database) as client:
            for queue in jobs:
                await client.enqueue(queue)
            await AsyncWorker(client, handlers).run(until_idle=True)

    run = pytest.importorskip(request.param).run
    return lambda handlers, jobs: run(main(handlers, jobs))


def logged(caplog, text, level=logging.WARNING):
    return [one for one in messages(caplog.records, level) if text in one]


def block_until(caplog, text, level=logging.WARNING):
    wait_until(lambda: logged(caplog, text, level), WAIT_TIMEOUT)


def test_a_block_is_located_once(work, caplog):
    async def blocker(_):
        await asyncio.sleep(0.1)  # lets the loop answer some pings first
        block_until(caplog, "block_until")
        time.sleep(0.3)

    work({"a": blocker}, jobs="a")
    (warning,) = logged(caplog, "block_until")
    assert "blocker (" in warning
    assert logged(caplog, BLOCKED)[-1] == warning


def test_a_blocker_that_times_out_makes_the_worker_unhealthy(work, caplog):
    async def blocker(_):
        block_until(caplog, "unhealthy", logging.ERROR)

    work({"a": Consumer(blocker, timeout=TIMEOUT)}, jobs="a")
    assert logged(caplog, "consider --processes", logging.ERROR)


def test_a_callback_is_located(work, caplog):
    async def handle(_):
        asyncio.get_running_loop().call_soon(block_until, caplog, "block_until")
        await asyncio.sleep(0)

    work({"a": handle}, jobs="a")
    (warning,) = logged(caplog, "block_until")
    assert BLOCKED in warning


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


def test_an_async_task_of_a_sync_worker_is_located(database, caplog):
    with Client(database) as client:
        tasks = Tasks(client)

        @tasks.task(name="render")
        async def render() -> None:
            block_until(caplog, "block_until")

        render.enqueue()
        tasks.worker().run(until_idle=True)
    (warning,) = logged(caplog, "block_until")
    assert "render (" in warning


@pytest.mark.lab
def test_a_pause_of_all_threads_causes_no_warning(work, monkeypatch, caplog):
    set_timings(monkeypatch, loop_check=1.0)

    async def hang(_):
        await asyncio.Event().wait()

    async def pause(_):
        time.sleep(1.2)  # leaves a ping unanswered
        ctypes.PyDLL(None).sleep(6)  # holds the GIL, so no thread runs, as in a suspended process
        await asyncio.sleep(0.1)

    work({"a": Consumer(hang, timeout=TIMEOUT), "b": pause}, jobs="ab")
    assert not logged(caplog, BLOCKED)
