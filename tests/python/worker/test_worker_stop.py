"""Worker shutdown: running jobs finish and the others are released."""

import asyncio
import select
import signal
import subprocess
import sys
import threading
import time
from datetime import timedelta

import pytest

from pgq_sql import AsyncClient, AsyncWorker, Report, Worker
from pgq_sql.worker._core._dispatcher import Dispatcher
from support.postgres.servers import wait_until
from support.worker.workers import (
    WAIT_TIMEOUT,
    Gate,
    Record,
    force_prefetch,
    running,
    set_timings,
    states,
)


@pytest.fixture
def greedy(monkeypatch):
    """Let a worker hold five jobs, however slow its handlers are."""
    force_prefetch(monkeypatch, 5)


def test_running_jobs_finish(client, conn):
    gate = Gate()
    client.enqueue_many("q", [1, 2, 3])
    worker = Worker(client, {"q": gate}, concurrency=2)
    with running(worker):
        gate.wait(2)
        worker.stop()
        worker.stop()
        gate.open.set()
    assert worker.report == Report(claimed=2, acked=2)
    assert states(conn) == [("ready", 0)]


@pytest.mark.usefixtures("greedy")
def test_unstarted_jobs_are_released_immediately(client, conn):
    gate = Gate()
    client.enqueue_many("q", list(range(5)))
    worker = Worker(client, {"q": gate}, concurrency=1)
    with running(worker):
        gate.wait(1)
        worker.stop()
        wait_until(lambda: worker.report.released == 4)
        assert states(conn) == [("running", 1)] + 4 * [("ready", 0)]
        gate.open.set()
    assert worker.report == Report(claimed=5, acked=1, released=4)
    # None of them lost an attempt.
    record = Record()
    Worker(client, {"q": record}).run(until_idle=True)
    assert [job.attempt for job in record.jobs] == [1, 1, 1, 1]


@pytest.mark.usefixtures("greedy")
def test_unfinished_jobs_are_released_after_drain_timeout(client, conn, monkeypatch):
    set_timings(monkeypatch, thread_grace=WAIT_TIMEOUT)
    gate = Gate()
    client.enqueue_many("q", list(range(5)))
    worker = Worker(client, {"q": gate}, concurrency=2, drain_timeout=timedelta(seconds=0.1))
    with running(worker):
        gate.wait(2)
    assert worker.report == Report(claimed=5, released=5)
    assert states(conn) == 5 * [("ready", 0)]


def test_stop_now(client, conn):
    late = threading.Event()
    started = threading.Event()

    def slow(_):
        started.set()
        late.wait(WAIT_TIMEOUT)

    client.enqueue("q")
    worker = Worker(client, {"q": slow})
    with running(worker) as future:
        started.wait(WAIT_TIMEOUT)
        worker.stop()
        assert not future.done()
        worker.stop(now=True)
        assert future.result(WAIT_TIMEOUT) == Report(claimed=1, left=1)
    # The job stays claimed, because the worker made no further calls.
    assert states(conn) == [("running", 1)]
    late.set()


def test_exception_in_dispatcher_releases_jobs(client, conn, monkeypatch):
    gate = Gate()
    client.enqueue("q")

    def interrupt(*_):
        monkeypatch.undo()
        gate.wait(1)
        raise KeyboardInterrupt

    set_timings(monkeypatch, thread_grace=WAIT_TIMEOUT)
    monkeypatch.setattr(Dispatcher, "_sleep", interrupt)
    with pytest.raises(KeyboardInterrupt):
        Worker(client, {"q": gate}).run()
    assert states(conn) == [("ready", 0)]


SCRIPT = """
import sys, threading
from pgq_sql import Client, Worker

finish = threading.Event()

def handle(job):
    print("begun", flush=True)
    finish.wait()

class Loud(Worker):
    def stop(self, now=False):
        super().stop(now=now)
        print("stopping", now, flush=True)

def wait_for_stdin():
    sys.stdin.readline()
    finish.set()

threading.Thread(target=wait_for_stdin, daemon=True).start()
with Client(sys.argv[1]) as client:
    report = Loud(client, {"q": handle}, concurrency=1).run(signals=True)
print(report, flush=True)
"""


class Process:
    """A worker subprocess that prints its progress."""

    def __init__(self, database):
        self.process = subprocess.Popen(
            [sys.executable, "-W", "default", "-c", SCRIPT, database],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            bufsize=0,  # select() and communicate() would miss buffered output
        )

    def expect(self, line):
        stdout, received = self.process.stdout, b""
        while not received.endswith(b"\n"):
            assert select.select([stdout], [], [], WAIT_TIMEOUT)[0], f"timed out before {line!r}"
            byte = stdout.read(1)
            assert byte, f"exited before {line!r}"
            received += byte
        assert received.decode().strip() == line

    def end(self, text=""):
        """Send `text`, close stdin, and return the exit code and the remaining output."""
        out, err = self.process.communicate(text.encode(), WAIT_TIMEOUT)
        assert err == b""
        return self.process.returncode, out.decode().strip()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self.process:
            self.process.kill()


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_signal(client, database, conn, number):
    client.enqueue_many("q", [1, 2])
    with Process(database) as process:
        process.expect("begun")
        process.process.send_signal(number)
        process.expect("stopping False")
        assert process.end("finish\n") == (0, str(Report(claimed=1, acked=1)))
    assert states(conn) == [("ready", 0)]


def test_second_signal(client, database, conn):
    client.enqueue("q")
    with Process(database) as process:
        process.expect("begun")
        process.process.send_signal(signal.SIGTERM)
        process.expect("stopping False")
        process.process.send_signal(signal.SIGTERM)
        process.expect("stopping True")
        assert process.process.wait(WAIT_TIMEOUT) == 0
        assert process.end() == (0, str(Report(claimed=1, left=1)))
    assert states(conn) == [("running", 1)]


def test_second_signal_interrupts_a_handler_that_blocks_the_loop(client, database, caplog):
    reached = []

    async def handle(_):
        for count in (1, 2):
            signal.raise_signal(signal.SIGTERM)
            reached.append(count)

    client.enqueue("q")
    report = asyncio.run(AsyncWorker(AsyncClient(database), {"q": handle}).run(signals=True))
    assert reached == [1]
    # The dispatcher can be in the middle of a turn, and then still sends the release.
    assert report in (Report(claimed=1, left=1), Report(claimed=1, released=1))
    assert "will be retried" not in caplog.text


def test_signal_just_before_the_sleep(client, conn, monkeypatch):
    """A signal between the dispatcher's last check and its wait must still wake it."""
    client.enqueue("q")
    gate = Gate()
    next_action_at = Dispatcher._next_action_at
    signalled = []

    def interrupted(self):
        when = next_action_at(self)
        if gate.jobs and self._draining not in signalled:
            signalled.append(self._draining)
            signal.raise_signal(signal.SIGTERM)
        return when

    monkeypatch.setattr(Dispatcher, "_next_action_at", interrupted)
    began = time.monotonic()
    report = Worker(client, {"q": gate}, concurrency=1).run(signals=True)
    took = time.monotonic() - began
    gate.open.set()
    assert signalled == [False, True]
    assert report == Report(claimed=1, left=1)
    assert took < WAIT_TIMEOUT
    assert states(conn) == [("running", 1)]


def test_signal_that_does_not_interrupt_the_sleep(client):
    """The kernel can deliver a signal to another thread, or just before the main thread blocks."""
    client.enqueue("q")
    stopping = threading.Event()

    class Observed(Worker):
        def stop(self, now=False):
            super().stop(now=now)
            stopping.set()

    def sleeps_without_deadline():
        frame = sys._current_frames()[threading.main_thread().ident]
        return frame.f_back.f_locals.get("pause") == float("inf")

    def handle(job):
        try:
            wait_until(sleeps_without_deadline)
        finally:
            signal.pthread_kill(threading.get_ident(), signal.SIGTERM)
        assert stopping.wait(WAIT_TIMEOUT)

    report = Observed(client, {"q": handle}, concurrency=1).run(signals=True)
    assert report == Report(claimed=1, acked=1)


def test_killed_worker_loses_nothing(client, database, conn):
    client.enqueue("q", 1)
    with Process(database) as process:
        process.expect("begun")
        process.process.kill()
        process.process.wait(WAIT_TIMEOUT)
    # Expire the lease instead of waiting for it.
    conn.execute("update pgq_sql.job set lease_until = lease_until - interval '1 hour'")
    record = Record()
    with running(Worker(client, {"q": record})):
        record.wait(1)
    assert record.jobs[0].attempt == 2


def test_signal_handlers_are_restored(client):
    before = signal.getsignal(signal.SIGTERM)
    Worker(client, {"q": Record()}).run(signals=True, until_idle=True)
    assert signal.getsignal(signal.SIGTERM) is before


def test_signals_need_the_main_thread(client):
    errors = []

    def run():
        try:
            Worker(client, {"q": Record()}).run(signals=True)
        except ValueError as error:
            errors.append(error)

    thread = threading.Thread(target=run)
    thread.start()
    thread.join(WAIT_TIMEOUT)
    assert "main thread" in str(errors[0])
