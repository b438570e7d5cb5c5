"""SystemExit and the like fail one job, in whichever asyncio task or callback they are raised."""

import asyncio
import sys

import pytest

from pgq_sql import InvalidState
from pgq_sql.tasks import _bridge
from pgq_sql.worker import Lost
from support.postgres.servers import wait_until
from support.worker.modes import MODES


@pytest.fixture(autouse=True)
def no_late_reports(monkeypatch):
    """A task that ends with its loop is logged when Python deletes it, in any later test."""
    create = asyncio.BaseEventLoop.__init__

    def create_silent(loop):
        create(loop)
        loop.set_exception_handler(lambda *_: None)

    monkeypatch.setattr(asyncio.BaseEventLoop, "__init__", create_silent)


async def leave(kind):
    raise {"exit": SystemExit(0), "interrupt": KeyboardInterrupt()}[kind]


async def in_gather(job, kind):
    await asyncio.gather(asyncio.sleep(0), leave(kind))


async def in_nested_tasks(job, depth):
    await asyncio.create_task(in_nested_tasks(job, depth - 1) if depth else leave("exit"))


async def in_task_group(job, kind):
    async with asyncio.TaskGroup() as group:
        group.create_task(asyncio.Event().wait())
        group.create_task(leave(kind))


async def in_unawaited_task(job, kind):
    task = asyncio.create_task(leave(kind))
    await asyncio.wait([task])
    return type(task.exception()).__name__


async def in_callback(job, value):
    asyncio.get_running_loop().call_soon(sys.exit)
    await asyncio.sleep(0.01)
    return value


async def stop_loop(job, value):
    asyncio.get_running_loop().stop()
    await asyncio.sleep(0.01)
    return value


async def healthy(job, value):
    await asyncio.sleep(0)
    return value


def has_shared_loop(mode):
    """A synchronous handler runs a coroutine with its own `asyncio.run`."""
    return mode.is_async or mode.typed


@pytest.mark.parametrize("mode", [one for one in MODES if not one.is_drain], ids=str)
def test_only_the_job_fails(mode, client):
    failing = [mode.enqueue(client, in_gather, "exit"), mode.enqueue(client, in_nested_tasks, 2)]
    grouped = mode.enqueue(client, in_task_group, "exit")
    interrupted = mode.enqueue(client, in_gather, "interrupt")
    functions = [healthy]
    if has_shared_loop(mode):
        unawaited = mode.enqueue(client, in_unawaited_task, "exit")
        if mode.runner != "loop":  # there, the application runs the loop
            functions = [in_callback, stop_loop, healthy]
    done = [mode.enqueue(client, function, 7) for function in functions]
    mode.run(client)
    for job_id in failing:
        assert "SystemExit" in client.get_job_errors(job_id)[0].error
    assert client.get_job(grouped).state == "dead"
    assert "KeyboardInterrupt" in client.get_job_errors(interrupted)[0].error
    assert [client.wait(job_id, 0) for job_id in done] == [7] * len(done)
    if has_shared_loop(mode):
        assert client.wait(unawaited, 0) in ("SystemExit", "TaskExit")


@pytest.mark.parametrize("mode", [one for one in MODES if one.is_drain], ids=str)
def test_a_drain_raises_the_exception_and_can_run_again(mode, client):
    failing = mode.enqueue(client, in_gather, "exit")
    done = mode.enqueue(client, healthy, 7)
    with pytest.raises(SystemExit):
        mode.run(client)
    assert client.get_job(failing).state == "dead"
    assert mode.run(client).acked == 1
    assert client.wait(done, 0) == 7


class TestSharedLoop:
    async def current(self):
        return asyncio.get_running_loop()

    def test_a_loop_that_ends_fails_its_calls_and_is_replaced(self, caplog):
        async def end():
            loop = asyncio.get_running_loop()
            loop.set_exception_handler(lambda *_: None)
            loop.run_forever = lambda: 1 / 0
            loop.stop()
            await loop.create_future()

        first = _bridge.run_in_loop(self.current(), Lost(), lambda: False)
        with pytest.raises(InvalidState, match="event loop has ended"):
            _bridge.run_in_loop(end(), Lost(), lambda: False)
        assert _bridge.run_in_loop(self.current(), Lost(), lambda: False) is not first
        wait_until(lambda: "pgq-tasks-loop was ended by ZeroDivisionError" in caplog.text)
