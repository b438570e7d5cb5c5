"""A worker reports the end of any of its threads or of its event loop."""

import asyncio
import json
import logging
import signal
import sys
import threading
from contextlib import contextmanager
from datetime import timedelta

import pytest
from psycopg_pool import AsyncConnectionPool

from pgq_sql import AsyncClient, AsyncWorker, Client, Consumer, InvalidState, Worker
from pgq_sql.worker._core._leases import Leases
from pgq_sql.worker._core._listener import Listener
from pgq_sql.worker._runners import _coroutines, _threads
from pgq_sql.worker._services._reporter import Reporter
from support.commands.cli import pgq
from support.postgres.servers import wait_until
from support.worker.workers import WAIT_TIMEOUT, messages, running

QUEUE_OPTIONS = {"max_attempts": 1, "keep_done": timedelta(hours=1)}


def leave(*_):
    sys.exit(0)


@contextmanager
def exiting_filter(thread):
    """Makes a log filter raise SystemExit in the threads whose name starts with `thread`."""

    def check(record):
        return leave() if threading.current_thread().name.startswith(thread) else True

    logger = logging.getLogger("pgq_sql.worker")
    logger.addFilter(check)
    try:
        yield
    finally:
        logger.removeFilter(check)


def assert_stops(worker, message):
    with pytest.raises(InvalidState, match=message) as raised, running(worker) as future:
        future.result(WAIT_TIMEOUT)
    assert isinstance(raised.value.__cause__, SystemExit)


@pytest.mark.parametrize("part", [Leases, Listener, Reporter])
def test_a_dead_thread_stops_the_worker(part, client, monkeypatch, caplog):
    def run_and_leave(self, *_):
        if part is Listener:
            self.reset_in_child()  # closes its sockets, as `_run` does
        leave()

    monkeypatch.setattr(part, "_run", run_and_leave)
    text = f"thread pgq-{part.__name__.lower()} was ended by SystemExit"
    assert_stops(Worker(client, {"q": lambda _: None}), text)
    assert f"worker stopped by an error: {text}" in messages(caplog.records, logging.ERROR)


def test_a_log_filter_does_not_fail_a_job_whose_result_is_dropped(client):
    client.enqueue("q", {})
    with exiting_filter("pgq-handler"):
        assert Worker(client, {"q": lambda _: object()}).run(until_idle=True).acked == 1


def test_a_dead_handler_thread_stops_the_worker(client, monkeypatch, capsys):
    """The worker must not wait for the job of the dead thread."""
    job = client.enqueue("q", {})
    monkeypatch.setattr(_threads, "execute", lambda *_: leave())
    worker = Worker(client, {"q": print}, drain_timeout=timedelta(hours=1))
    with exiting_filter("pgq-handler"):
        assert_stops(worker, "thread pgq-handler-. was ended by SystemExit")
    assert client.get_job(job.job_id).state == "dead"
    assert "SystemExit" in capsys.readouterr().err


def test_log_filter_in_the_watchdog(client):
    client.enqueue("q", {})
    end = threading.Event()
    handler = Consumer(lambda _: end.wait(WAIT_TIMEOUT), timeout=timedelta(milliseconds=1))
    with exiting_filter("pgq-watch"):
        assert_stops(Worker(client, {"q": handler}), "thread pgq-watch was ended by SystemExit")
    end.set()


def test_dumps_drops_only_the_result(client, database):
    job = client.enqueue("q", {})
    with Client(database, dumps=lambda v: leave() if v == "bad" else json.dumps(v)) as custom:
        assert Worker(custom, {"q": lambda _: "bad"}).run(until_idle=True).acked == 1
    assert client.wait(job.job_id, 0) is None


def test_loads_stops_the_worker(client, database):
    client.enqueue("q", "bad")
    with Client(database, loads=lambda v: leave() if "bad" in v else json.loads(v)) as custom:
        assert_stops(Worker(custom, {"q": lambda _: None}), "the worker was ended by SystemExit")


def test_an_interrupt_is_an_error_while_the_worker_handles_signals(client, database):
    def loads(text):
        if "bad" in text:
            raise KeyboardInterrupt
        return json.loads(text)

    client.enqueue("q", "bad")
    with Client(database, loads=loads) as custom, pytest.raises(InvalidState, match="Interrupt"):
        Worker(custom, {"q": lambda _: None}).run(signals=True)


def test_the_applications_signal_handler_can_exit(client):
    client.enqueue("q", {})
    worker = Worker(client, {"q": lambda _: signal.raise_signal(signal.SIGUSR1)})
    previous = signal.signal(signal.SIGUSR1, leave)
    try:
        with pytest.raises(SystemExit):
            worker.run()
    finally:
        signal.signal(signal.SIGUSR1, previous)


def test_async_pool_callback(database):
    async def configure(conn):
        await conn.close()
        leave()

    async def main():
        pool = AsyncConnectionPool(database, configure=configure, open=False)
        with pytest.raises(InvalidState, match="SystemExit"):
            await AsyncWorker(AsyncClient(pool), {"q": configure}).run()

    thread_result(lambda: asyncio.run(main()))


def thread_result(function):
    """Outside the main thread, the signal handlers of pytest's plugins do not matter."""
    return asyncio.run(asyncio.to_thread(function))


async def exit_in_callback(job):
    asyncio.get_running_loop().call_soon(sys.exit, 0)
    await asyncio.sleep(0.01)


async def stop_loop(job):
    asyncio.get_running_loop().stop()
    await asyncio.sleep(0.01)


def test_the_command_resumes_its_loop(client, database, caplog):
    client.create_queue("other")
    for queue in ("q", "other"):
        client.enqueue(queue, {})
    pgq(database, "worker", f"{__name__}:HANDLERS", "--until-idle", "--concurrency=1")
    assert client.claim("q", "test") == client.claim("other", "test") == []
    assert sorted(messages(caplog.records, logging.ERROR)) == [
        "an asyncio task or callback raised SystemExit; the worker continues",
        "application code stopped the event loop, which the worker resumes",
    ]


HANDLERS = {"q": exit_in_callback, "other": stop_loop}


class TestApplicationsLoop:
    def test_a_callback_cannot_exit_with_status_0(self, client, database, caplog):
        client.enqueue("q", {})
        worker = AsyncWorker(AsyncClient(database), {"q": exit_in_callback})
        with pytest.raises(SystemExit) as raised:
            asyncio.run(worker.run())
        assert raised.value.code == 1
        assert "callback ended the event loop with SystemExit" in caplog.text

    def test_the_application_keeps_its_exit_status_and_task_factory(self, client, database):
        created = []

        def factory(loop, coroutine, **options):
            created.append(coroutine.__qualname__)
            return asyncio.Task(coroutine, loop=loop, **options)

        async def handle(job):
            await asyncio.create_task(asyncio.sleep(0))

        async def main():
            loop = asyncio.get_running_loop()
            loop.set_task_factory(factory)
            worker = AsyncWorker(AsyncClient(database), {"q": handle})
            assert (await worker.run(until_idle=True)).acked == 1
            assert loop.get_task_factory() is factory
            background = asyncio.create_task(worker.run())
            await asyncio.sleep(0)
            assert not background.done()
            sys.exit(0)

        client.enqueue("q", {})
        with pytest.raises(SystemExit) as raised:
            asyncio.run(main())
        assert raised.value.code == 0
        assert "sleep" in created

    def test_a_stopped_loop_is_unhealthy_until_it_runs_again(self, client, database, monkeypatch):
        monkeypatch.setattr(_coroutines, "LOOP_CHECK_INTERVAL", 0.01)

        async def handle(job):
            if job.payload == "stop":
                monkeypatch.setattr(_coroutines, "MAX_LOOP_PAUSE", 0.05)
                await stop_loop(job)
                await asyncio.Event().wait()
            worker.stop()

        job = client.enqueue("q", "stop")
        worker = AsyncWorker(AsyncClient(database), {"q": handle})
        with asyncio.Runner() as runner:
            loop = runner.get_loop()
            task = loop.create_task(worker.run())
            loop.run_forever()
            wait_until(lambda: client.get_job(job.job_id).state == "dead")
            assert "event loop has stopped" in client.get_job_errors(job.job_id)[0].error
            assert not worker.health().live
            client.enqueue("q", "later")
            assert loop.run_until_complete(task).acked == 1
