"""Stop signals in a process that runs several workers."""

import asyncio
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from pgq_sql import AsyncClient, AsyncWorker, Report, Worker
from pgq_sql.worker._host import _signals
from support.postgres.servers import wait_until
from support.worker.workers import SECOND, WAIT_TIMEOUT


@pytest.fixture(autouse=True)
def limits(monkeypatch):
    """The deadlines for the exit, which must not apply to pytest."""
    monkeypatch.setattr(_signals, "limit_exit", (deadlines := []).append)
    return deadlines


@pytest.fixture(autouse=True)
def application_handler():
    """Every test must restore the application's handler, and must not call it."""
    calls = []
    previous = signal.signal(signal.SIGTERM, handler := lambda *_: calls.append(1))
    yield
    assert signal.signal(signal.SIGTERM, previous) is handler
    assert not calls


class Busy:
    """An AsyncWorker whose handler waits for `finish`."""

    def __init__(self, client, database, **options):
        client.enqueue("q")
        self.begun, self.finish = asyncio.Event(), asyncio.Event()
        self.worker = AsyncWorker(
            AsyncClient(database), {"q": self.handle}, concurrency=1, prefetch=0, **options
        )

    async def handle(self, _):
        self.begun.set()
        await self.finish.wait()

    async def start(self, *, signals=True):
        self.run = asyncio.create_task(self.worker.run(signals=signals))
        await self.begun.wait()
        return self

    async def drained(self):
        self.finish.set()
        return await self.run == Report(claimed=1, acked=1)


def run(main):
    asyncio.run(asyncio.wait_for(main(), WAIT_TIMEOUT))


@pytest.mark.parametrize("drains", [(100, 900), (900, 100)])
def test_one_signal_drains_all_and_a_second_stops_them(client, database, limits, drains):
    async def main():
        both = [await Busy(client, database, drain_timeout=n * SECOND).start() for n in drains]
        signal.raise_signal(signal.SIGTERM)
        assert limits[-1] > time.monotonic() + 800
        assert await both[0].drained()
        signal.raise_signal(signal.SIGINT)
        assert limits[-1] <= time.monotonic()
        assert (await both[1].run).left == 1

    run(main)


@pytest.mark.parametrize("first_to_end", [0, 1])
def test_workers_end_in_any_order(client, database, first_to_end):
    async def main():
        both = [await Busy(client, database).start() for _ in range(2)]
        first = both.pop(first_to_end)
        first.worker.stop()
        assert await first.drained()
        signal.raise_signal(signal.SIGTERM)
        assert await both[0].drained()

    run(main)


def test_a_worker_that_starts_during_the_drain_claims_nothing(client, database):
    async def main():
        first = await Busy(client, database).start()
        signal.raise_signal(signal.SIGTERM)
        assert await Busy(client, database).worker.run(signals=True) == Report()
        assert Worker(client, {"q": print}).run(signals=True) == Report()
        assert await first.drained()

    run(main)
    assert Worker(client, {"q": print}).run(signals=True, until_idle=True).acked == 1


def test_a_sync_and_an_async_worker(client, database):
    def handle(_):
        signal.pthread_kill(threading.main_thread().ident, signal.SIGTERM)

    async def main():
        first = await Busy(client, database).start()
        client.create_queue("other")
        client.enqueue("other")
        assert Worker(client, {"other": handle}).run(signals=True).acked == 1
        assert await first.drained()

    run(main)


def test_a_worker_without_signals_continues(client, database):
    async def main():
        first = await Busy(client, database).start()
        second = await Busy(client, database).start(signals=False)
        signal.raise_signal(signal.SIGTERM)
        assert await first.drained()
        client.enqueue("q")
        second.finish.set()
        await asyncio.to_thread(wait_until, lambda: second.worker.report.acked == 2)
        second.worker.stop()
        await second.run

    run(main)


def test_another_thread_is_rejected_while_the_main_one_handles_signals(client):
    with _signals.handle_signals(lambda: None), ThreadPoolExecutor() as pool:
        running = pool.submit(Worker(client, {"q": print}).run, signals=True, until_idle=True)
        with pytest.raises(ValueError, match="main thread"):
            running.result()


def test_interrupting_one_handler_does_not_skip_a_worker():
    def interrupt():
        raise asyncio.CancelledError

    stopped = []
    with ExitStack() as stack:
        stack.enter_context(_signals.handle_signals(lambda: stopped.append(1), interrupt))
        stack.enter_context(_signals.handle_signals(lambda: stopped.append(2), interrupt))
        with pytest.raises(asyncio.CancelledError):
            signal.raise_signal(signal.SIGTERM)
    assert stopped == [1, 2]
