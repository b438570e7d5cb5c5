"""A stopped worker leaves no threads, connections, file descriptors or tasks behind."""

import asyncio
import gc
import logging
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from datetime import timedelta
from functools import partial

import pytest

from pgq_sql import AsyncClient, AsyncWorker, Client, Worker
from pgq_sql.worker._core._dispatcher import Dispatcher
from support.postgres.servers import wait_until
from support.worker.resources import WAIT_TIMEOUT, files, threads
from support.worker.workers import listening, messages, running, set_timings

pytestmark = pytest.mark.skipif(not os.path.isdir("/dev/fd"), reason="requires /dev/fd")


@contextmanager
def no_leaks():
    """Assert that the block's files and threads are released without garbage collection."""
    before = files()
    gc.disable()
    try:
        yield
        deadline = time.monotonic() + WAIT_TIMEOUT
        # A thread that was not joined keeps its files until it exits.
        while (left := opened(before)) or threads():
            assert time.monotonic() < deadline, f"left: {threads()}, {left}"
            time.sleep(0.005)
    finally:
        gc.enable()


def opened(before):
    return {fd: target for fd, target in files().items() if before.get(fd) != target}


@pytest.fixture
def queue(database, conn):
    """The URI of a database with 20 jobs in queue "q", ready to run."""
    conn.execute(
        "select pgq_sql.create_queue('q', visibility_timeout => '1 min', retry_delay => '1 hour')"
    )
    conn.execute("select pgq_sql.enqueue_many('q', array_fill('1'::jsonb, array[20]))")
    return database


def in_threads(dsn, handler, act=None, **options):
    """Run a Worker until it is idle, or until `act` returns."""
    with Client(dsn) as client:
        worker = Worker(client, {"q": handler}, concurrency=4, **options)
        if act is None:
            return worker.run(until_idle=True)
        with running(worker):
            act(worker)
        return worker.report


def in_loop(dsn, handler, act=None, timeout=WAIT_TIMEOUT, **options):
    """Like `in_threads`, for an AsyncWorker. Also checks that no task is left."""

    async def main():
        async with AsyncClient(dsn) as client:
            worker = AsyncWorker(client, {"q": handler}, **options)
            if act is None:
                await worker.run(until_idle=True)
            else:
                task = asyncio.create_task(worker.run())
                await act(worker, task)
                worker.stop()
                with suppress(asyncio.CancelledError):
                    await asyncio.wait_for(task, WAIT_TIMEOUT)
            await until(lambda: asyncio.all_tasks() == {asyncio.current_task()}, timeout)
        return worker.report

    return asyncio.run(main())


async def until(condition, timeout=WAIT_TIMEOUT):
    async with asyncio.timeout(timeout):
        while not condition():
            await asyncio.sleep(0.005)


class TestThreads:
    def test_until_idle(self, queue):
        with no_leaks():
            assert in_threads(queue, lambda _: None).acked == 20

    def test_stop(self, queue):
        with no_leaks():
            in_threads(queue, lambda _: None, lambda worker: worker.stop())

    def test_stop_while_listening(self, queue, conn):
        def act(worker):
            wait_until(lambda: worker.report.acked == 20 and listening(conn), WAIT_TIMEOUT)

        with no_leaks():
            in_threads(queue, lambda _: None, act)

    def test_failing_handlers(self, queue):
        def handle(job):
            with job.transaction() as conn:
                conn.execute("select no such thing")

        with no_leaks():
            assert in_threads(queue, handle).retried == 20

    @pytest.mark.parametrize("how", ["stop", "at once"])
    def test_hanging_handler(self, queue, how):
        """The handler's thread and connection are released when it returns."""
        late, began = threading.Event(), threading.Event()

        def handle(job):
            with suppress(Exception), job.transaction():
                began.set()
                late.wait(WAIT_TIMEOUT)

        def act(worker):
            began.wait(WAIT_TIMEOUT)
            worker.stop(now=how == "at once")

        handlers = {f"pgq-handler-{number}" for number in range(1, 5)}
        with no_leaks():
            try:
                report = in_threads(queue, handle, act, drain_timeout=timedelta(seconds=0.05))
                assert report.left > 0
                wait_until(lambda: set(threads()) <= handlers, WAIT_TIMEOUT)
                assert threads()
            finally:
                late.set()

    def test_database_unavailable_at_start(self, tmp_path, caplog):
        def act(worker):
            wait_until(lambda: caplog.records, WAIT_TIMEOUT)

        with no_leaks():
            in_threads(f"host={tmp_path}", lambda _: None, act)

    @pytest.mark.usefixtures("queue")
    def test_database_outage(self, proxy, caplog):
        gate = threading.Event()
        started = []

        def handle(job):
            started.append(job.job_id)
            gate.wait(WAIT_TIMEOUT)

        def act(_):
            # Occupy every thread, so that no job is acked before the outage.
            wait_until(lambda: len(started) == 4, WAIT_TIMEOUT)
            proxy.refuse()
            assert proxy.cut() > 0
            gate.set()
            wait_until(lambda: messages(caplog.records, logging.WARNING), WAIT_TIMEOUT)

        with no_leaks():
            report = in_threads(proxy.dsn, handle, act, drain_timeout=timedelta(seconds=0.5))
        assert (report.claimed > 0, report.acked) == (True, 0)

    @pytest.mark.usefixtures("queue")
    def test_unresponsive_network(self, proxy):
        gate = threading.Event()
        started = []

        def handle(job):
            started.append(job.job_id)
            gate.wait(WAIT_TIMEOUT)

        def act(worker):
            wait_until(lambda: started, WAIT_TIMEOUT)
            proxy.blackhole_all()
            worker.stop(now=True)

        with no_leaks():
            try:
                in_threads(proxy.to(connect_timeout=2), handle, act)
            finally:
                gate.set()

    def test_no_such_queue(self, queue):
        with no_leaks(), pytest.raises(Exception, match="nowhere"), Client(queue) as client:
            Worker(client, {"nowhere": lambda _: None}).run(until_idle=True)

    def test_an_exception_in_the_loop(self, queue, monkeypatch):
        def interrupt(*_):
            raise KeyboardInterrupt

        monkeypatch.setattr(Dispatcher, "_sleep", interrupt)
        with no_leaks(), pytest.raises(KeyboardInterrupt):
            in_threads(queue, lambda _: None)

    @pytest.mark.parametrize("runs", [3, pytest.param(50, marks=pytest.mark.lab)])
    def test_repeated_runs(self, queue, runs):
        # The threads of earlier tests may end meanwhile.
        earlier, seen = set(threading.enumerate()), set()
        for _ in range(runs):
            in_threads(queue, lambda _: None)
            wait_until(lambda: not threads(), WAIT_TIMEOUT)
            seen.add((len(files()), len(set(threading.enumerate()) - earlier)))
        assert len(seen) == 1, seen

    @pytest.mark.parametrize("count", [3, pytest.param(20, marks=pytest.mark.lab)])
    def test_concurrent_workers(self, queue, count):
        with no_leaks(), ThreadPoolExecutor(count) as pool, Client(queue) as client:
            workers = [Worker(client, {"q": lambda _: None}, concurrency=1) for _ in range(count)]
            futures = [pool.submit(worker.run) for worker in workers]
            wait_until(lambda: sum(one.report.acked for one in workers) == 20, WAIT_TIMEOUT)
            for worker in workers:
                worker.stop()
            for future in futures:
                future.result(WAIT_TIMEOUT)


class TestCoroutines:
    def test_until_idle(self, queue):
        async def handle(job):
            await asyncio.sleep(0)

        with no_leaks():
            assert in_loop(queue, handle).acked == 20

    @pytest.mark.parametrize("how", ["stop", "at once", "cancel"])
    def test_stop(self, queue, how):
        """The handlers hold connections, which they release when cancelled."""
        started = []

        async def handle(job):
            async with job.transaction() as conn:
                started.append(job.job_id)
                await conn.execute("select 1")
                await asyncio.Event().wait()

        async def act(worker, task):
            await until(lambda: started)
            if how == "cancel":
                task.cancel()
            else:
                worker.stop(now=how == "at once")

        with no_leaks():
            in_loop(queue, handle, act, 10, concurrency=4, drain_timeout=timedelta(seconds=0.05))

    def test_hanging_handler(self, queue, monkeypatch):
        """The handler ignores cancellation and outlives the worker."""
        set_timings(monkeypatch, cancel_timeout=0.1)
        started = []

        async def main():
            late = asyncio.Event()

            async def handle(job):
                with suppress(Exception):
                    async with job.transaction():
                        started.append(job.job_id)
                        while not late.is_set():
                            with suppress(asyncio.CancelledError):
                                await late.wait()

            async with AsyncClient(queue) as client:
                worker = AsyncWorker(
                    client, {"q": handle}, concurrency=3, drain_timeout=timedelta(seconds=0.05)
                )
                task = asyncio.create_task(worker.run())
                await until(lambda: len(started) == 3)
                worker.stop()
                await asyncio.wait_for(task, WAIT_TIMEOUT)
                late.set()
                await until(lambda: asyncio.all_tasks() == {asyncio.current_task()})

        with no_leaks():
            asyncio.run(main())

    @pytest.mark.usefixtures("queue")
    def test_database_outage(self, proxy):
        started = []

        async def handle(job):
            started.append(job.job_id)
            await asyncio.sleep(0.01)

        async def act(worker, task):
            await until(lambda: started)
            await asyncio.to_thread(proxy.refuse)
            await asyncio.to_thread(proxy.cut)

        with no_leaks():
            in_loop(proxy.dsn, handle, act, drain_timeout=timedelta(seconds=0.2))

    @pytest.mark.parametrize("runs", [3, pytest.param(50, marks=pytest.mark.lab)])
    def test_repeated_runs(self, queue, runs):
        async def handle(job):
            await asyncio.sleep(0)

        async def main():
            earlier, seen = set(threading.enumerate()), set()
            async with AsyncClient(queue) as client:
                await client.check()
                for _ in range(runs):
                    await AsyncWorker(client, {"q": handle}).run(until_idle=True)
                    await until(lambda: not threads())
                    new = set(threading.enumerate()) - earlier
                    seen.add((len(files()), sum(not t.name.startswith("asyncio_") for t in new)))
                    assert asyncio.all_tasks() == {asyncio.current_task()}
            assert len(seen) == 1, seen

        with no_leaks():
            asyncio.run(main())

    def test_does_not_use_default_executor(self, queue):
        async def handle(job):
            await asyncio.sleep(0)

        async def main():
            free = threading.Event()
            loop = asyncio.get_running_loop()
            with ThreadPoolExecutor(1) as executor:
                loop.set_default_executor(executor)
                busy = loop.run_in_executor(None, free.wait, WAIT_TIMEOUT)
                async with AsyncClient(queue) as client:
                    worker = AsyncWorker(client, {"q": handle})
                    task = asyncio.create_task(worker.run())
                    try:
                        await until(lambda: worker.report.acked == 20, 10)
                    finally:
                        free.set()
                        await busy
                        worker.stop()
                        await task

        asyncio.run(main())


warns = partial(pytest.warns, ResourceWarning, match="was deleted while still open")


class TestUnclosedClients:
    """An unclosed client emits a ResourceWarning, and its connection is closed."""

    def test_client(self, database):
        def used():
            client = Client(database)
            client.schema_version()
            return client

        with no_leaks(), warns():
            collect([used()])

    def test_async_client(self, database):
        async def used():
            client = AsyncClient(database)
            await client.schema_version()
            return client

        with no_leaks(), warns():
            collect([asyncio.run(used())])

    def test_unused_client(self):
        client = Client("postgresql://x/y")
        collect([client, AsyncClient("postgresql://x/y"), Worker(client, {"q": lambda _: None})])


def collect(objects):
    objects.clear()
    gc.collect()
