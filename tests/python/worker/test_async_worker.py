"""AsyncWorker: concurrency, signals and immediate stops."""

import asyncio
import os
import signal
import subprocess
import sys
from datetime import timedelta

import pytest

from pgq_sql import (
    AsyncClient,
    AsyncWorker,
    Report,
)
from support.worker.workers import WAIT_TIMEOUT

pytestmark = pytest.mark.core


def work(database, handler, payloads, **options):
    """Enqueue the payloads and run a worker until it is idle."""

    async def main():
        async with AsyncClient(database) as client:
            await client.create_queue("q", retry_delay=timedelta(0), keep_done=timedelta(days=1))
            await client.enqueue_many("q", payloads)
            worker = AsyncWorker(client, {"q": handler}, **options)
            return await worker.run(until_idle=True)

    return asyncio.run(main())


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


class TestStop:
    @pytest.mark.parametrize("how", ["now", "cancel"])
    def test_cancels_unfinished_handlers(self, database, how):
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
                    worker.stop(now=True)
                await asyncio.wait([running])
                for _ in range(3):
                    await asyncio.sleep(0)
                return worker.report

        report = asyncio.run(main())
        assert events == ["ended"]
        assert report.acked == 0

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


def test_rejects_invalid_handlers(database):
    async def main():
        async with AsyncClient(database) as client:
            wrong = {"q": 1}
            with pytest.raises(TypeError):
                AsyncWorker(client, wrong)
            with pytest.raises(ValueError, match="handlers must not be empty"):
                AsyncWorker(client, {})

    asyncio.run(main())
