"""AsyncWorker: handler outcomes, cancellation and shutdown."""

import asyncio
import contextlib
import os
import signal
import subprocess
import sys
import threading
from datetime import timedelta

import pytest

from pgq_sql import (
    AsyncClient,
    AsyncWorker,
    DeadLetter,
    Report,
    Retry,
    Snooze,
)
from support.sql import scalar
from support.workers import WAIT_TIMEOUT

STATES = "select job_id, state, last_error from pgq_sql.all_jobs order by job_id"
DONE = "select job_id, result from pgq_sql.done_jobs order by job_id"


def work(database, handler, payloads, act=None, **options):
    """Enqueue the payloads and run a worker until it is idle, or until `act` stops it."""

    async def main():
        async with AsyncClient(database) as client:
            await client.create_queue("q", retry_delay=timedelta(0), keep_done=timedelta(days=1))
            await client.enqueue_many("q", payloads)
            worker = AsyncWorker(client, {"q": handler}, **options)
            if act is None:
                return await worker.run(until_idle=True)
            running = asyncio.create_task(worker.run())
            await act(worker)
            with contextlib.suppress(asyncio.CancelledError):
                await running
            return worker.report

    return asyncio.run(main())


def test_handler_outcomes(database, conn):
    async def handle(job):
        await asyncio.sleep(0)
        match job.payload:
            case "retry" if job.attempt == 1:
                raise Retry(reason="again")
            case "error" if job.attempt == 1:
                raise ValueError("boom")
            case "dead":
                raise DeadLetter("no")
            case "snooze":
                raise Snooze(timedelta(hours=1))
        return {"did": job.payload}

    report = work(database, handle, ["fine", "retry", "error", "dead", "snooze"])
    assert report == Report(claimed=7, acked=3, retried=2, dead=1, released=1)
    rows = conn.execute(STATES).fetchall()
    assert [state for _, state, _ in rows] == ["done", "done", "done", "dead", "scheduled"]
    assert str(rows[2][2]).startswith("ValueError: boom\n")
    assert "in handle" in str(rows[2][2])
    assert conn.execute(DONE).fetchone() == (1, {"did": "fine"})


def test_unstorable_result_is_dropped_and_job_acked(database, conn):
    async def handle(job):
        return object() if job.payload == "odd" else "x" * 2_000_000 if job.payload else "kept"

    report = work(database, handle, ["odd", "large", None])
    assert report == Report(claimed=3, acked=3)
    assert conn.execute(DONE).fetchall() == [(1, None), (2, None), (3, "kept")]


@pytest.mark.parametrize("concurrency", [1, 50])
def test_concurrency_limit(database, conn, concurrency):
    running = set()
    peak = 0

    async def handle(job):
        nonlocal peak
        running.add(job.job_id)
        peak = max(peak, len(running))
        await asyncio.sleep(0.001)
        running.remove(job.job_id)

    report = work(database, handle, list(range(200)), concurrency=concurrency)
    assert report == Report(claimed=200, acked=200)
    assert peak <= concurrency
    assert peak > concurrency // 2


def test_lost_lease_cancels_handler(database, conn):
    events = []
    began = threading.Event()

    async def handle(job):
        if job.attempt > 1:
            events.append("second run")
            return
        began.set()
        try:
            await asyncio.sleep(60)
        except asyncio.CancelledError:
            events.append("cancelled" if job.lost.is_set() else "cancelled, not lost")
            raise

    async def act(worker):
        assert await asyncio.to_thread(began.wait, WAIT_TIMEOUT)
        conn.execute("select pgq_sql.cancel(1)")
        async with asyncio.timeout(WAIT_TIMEOUT):
            while not events:
                await asyncio.sleep(0.01)
        worker.stop()

    conn.execute("select pgq_sql.create_queue('q', visibility_timeout => '2 s')")
    report = work(database, handle, ["x"], act)
    assert events == ["cancelled"]
    assert report == Report(claimed=1, lost=1)


def test_handler_raising_cancelled_error_is_retried(database, conn):
    async def handle(job):
        if job.attempt == 1:
            raise asyncio.CancelledError

    assert work(database, handle, ["x"]) == Report(claimed=2, acked=1, retried=1)


class TestStop:
    def test_waits_for_running_handlers(self, database, conn):
        began = asyncio.Event()

        async def handle(_):
            began.set()
            await asyncio.sleep(0.2)

        async def act(worker):
            await asyncio.wait_for(began.wait(), WAIT_TIMEOUT)
            worker.stop()

        report = work(database, handle, [1, 2, 3], act, concurrency=1)
        assert report.acked == 1
        assert report.left == 0
        assert scalar(conn, "select count(*) from pgq_sql.jobs where state = 'ready'") == 2
        assert scalar(conn, "select max(attempt) from pgq_sql.jobs") == 0

    @pytest.mark.parametrize("how", ["drain_timeout", "now", "cancel"])
    def test_cancels_unfinished_handlers(self, database, conn, how):
        began = asyncio.Event()
        events = []

        async def handle(_):
            began.set()
            try:
                await asyncio.sleep(60)
            finally:
                events.append("ended")

        async def main():
            async with AsyncClient(database) as client:
                await client.create_queue("q")
                await client.enqueue("q")
                worker = AsyncWorker(client, {"q": handle}, drain_timeout=timedelta(seconds=0.1))
                running = asyncio.create_task(worker.run())
                await asyncio.wait_for(began.wait(), WAIT_TIMEOUT)
                if how == "cancel":
                    running.cancel()
                else:
                    worker.stop(now=how == "now")
                await asyncio.wait([running])
                for _ in range(3):
                    await asyncio.sleep(0)
                return worker.report

        report = asyncio.run(main())
        assert events == ["ended"]
        assert report.acked == 0
        if how == "drain_timeout":
            assert report == Report(claimed=1, released=1)
            assert scalar(conn, "select attempt from pgq_sql.jobs") == 0

    def test_signal_stops_worker(self, database):
        async def handle(_):
            os.kill(os.getpid(), signal.SIGTERM)
            await asyncio.sleep(0.05)

        async def main():
            async with AsyncClient(database) as client:
                await client.create_queue("q")
                await client.enqueue("q")
                worker = AsyncWorker(client, {"q": handle})
                return await asyncio.wait_for(worker.run(signals=True), WAIT_TIMEOUT)

        assert asyncio.run(main()).acked == 1


def test_signal_wakes_idle_loop(tmp_path):
    """The signal may be delivered to a worker thread while the event loop sleeps."""
    program = (
        "import asyncio, sys, pgq_sql\n"
        "async def main():\n"
        "    async with pgq_sql.AsyncClient(sys.argv[1]) as client:\n"
        "        worker = pgq_sql.AsyncWorker(client, {'q': main})\n"
        "        await worker.run(signals=True)\n"
        "asyncio.run(main())\n"
    )
    running = subprocess.Popen(
        [sys.executable, "-W", "ignore", "-c", program, f"host={tmp_path}"], stderr=subprocess.PIPE
    )
    assert running.stderr is not None
    with running, running.stderr as stderr:
        assert b"database unavailable" in stderr.readline()  # the signal handlers are installed
        running.send_signal(signal.SIGTERM)
        try:
            assert running.wait(WAIT_TIMEOUT) == 0
        finally:
            running.kill()


def test_lease_is_renewed_while_loop_is_blocked(database, conn):
    hold = threading.Event()

    async def handle(_):
        hold.wait(2.2)  # blocks the event loop for longer than the lease

    conn.execute("select pgq_sql.create_queue('q', visibility_timeout => '2 s')")
    assert work(database, handle, ["x"]) == Report(claimed=1, acked=1)


def test_rejects_invalid_handlers(database):
    async def main():
        async with AsyncClient(database) as client:
            wrong = {"q": 1}
            with pytest.raises(TypeError):
                AsyncWorker(client, wrong)
            with pytest.raises(ValueError, match="handlers must not be empty"):
                AsyncWorker(client, {})

    asyncio.run(main())
