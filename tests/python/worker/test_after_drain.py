"""No job is released while its handler still runs."""

import asyncio
import os
import subprocess
import sys
import threading
from contextlib import suppress
from datetime import timedelta

import pytest

from pgq_sql import AsyncClient, AsyncWorker, Report, Worker
from pgq_sql.tasks import Tasks
from pgq_sql.worker._core import _withheld
from support.postgres.servers import wait_until
from support.worker.workers import (
    NEVER,
    PROGRAM_TIMEOUT,
    WAIT_TIMEOUT,
    running,
    set_timings,
    states,
)

AT_ONCE = timedelta(0)


@pytest.mark.parametrize("announce_stop", [True, False])
def test_in_a_program_that_lives_on_the_lease_expires_without_an_attempt(
    client, conn, monkeypatch, announce_stop
):
    set_timings(monkeypatch, final_report_timeout=WAIT_TIMEOUT)
    began, end = threading.Event(), threading.Event()
    client.enqueue("q", max_attempts=1, visibility_timeout=timedelta(seconds=8))

    def handle(_):
        began.set()
        end.wait(2 * WAIT_TIMEOUT)

    worker = Worker(client, {"q": handle}, drain_timeout=AT_ONCE, announce_stop=announce_stop)
    try:
        with running(worker):
            assert began.wait(WAIT_TIMEOUT)
        assert worker.report == Report(claimed=1, left=1)

        def is_ready():
            client.sweep_queue("q")
            return states(conn) == [("ready", 0)]

        wait_until(is_ready, WAIT_TIMEOUT)
    finally:
        end.set()


def test_a_job_is_not_released_because_its_lease_is_nearly_over(client, monkeypatch):
    monkeypatch.setattr(_withheld, "LEASE_MARGIN", 1)
    end = threading.Event()
    client.enqueue("q")

    def handle(_):
        worker.stop()
        end.wait(WAIT_TIMEOUT)

    worker = Worker(client, {"q": handle}, drain_timeout=AT_ONCE)
    try:
        assert worker.run() == Report(claimed=1, left=1)
    finally:
        end.set()


def test_a_coroutine_is_released_after_its_clean_up(client, conn, database, monkeypatch):
    set_timings(monkeypatch, cancel_timeout=WAIT_TIMEOUT)
    client.enqueue_many("q", ["quick", "slow"])
    began = []

    async def main():
        async def handle(job):
            began.append(job)
            if len(began) == 2:
                worker.stop()
            with suppress(asyncio.CancelledError):
                await asyncio.Event().wait()
            while job.payload == "slow" and not worker.report.released:
                await asyncio.sleep(0.01)
            if job.payload == "slow":
                began.append(states(conn))

        async with AsyncClient(database) as own:
            worker = AsyncWorker(own, {"q": handle}, drain_timeout=AT_ONCE)
            return await worker.run()

    assert asyncio.run(main()) == Report(claimed=2, released=2)
    assert began[-1] == [("ready", 0), ("running", 1)]


def test_a_synchronous_task_does_not_delay_the_stop_of_an_async_worker(client, monkeypatch):
    set_timings(monkeypatch, cancel_timeout=NEVER)
    tasks, end = Tasks(client), threading.Event()

    @tasks.task(queue="q")
    def work() -> None:
        worker.stop()
        end.wait(2 * WAIT_TIMEOUT)

    async def main():
        try:
            return await asyncio.wait_for(worker.run(), WAIT_TIMEOUT)
        finally:
            end.set()

    work.enqueue()
    worker = tasks.async_worker(drain_timeout=AT_ONCE)
    assert asyncio.run(main()) == Report(claimed=1, left=1)


APP = """
import atexit, os, time
from datetime import timedelta
from pathlib import Path

def flush():
    Path("flushing").touch()
    while not Path("flushed").exists():
        time.sleep(0.01)

# This hook is older than any of the package's, and so runs after them.
atexit.register(flush)

from pgq_sql import AsyncClient, Client
from pgq_sql.tasks import Tasks, current_job

tasks = Tasks(AsyncClient() if os.environ["KIND"] == "async" else Client())

@tasks.task(queue="q")
def work() -> None:
    Path("began").touch()
    time.sleep(1000)

@tasks.task(queue="q", timeout=timedelta(seconds=2), retry_delay=timedelta(hours=1))
def time_out() -> None:
    current_job().lost.wait()
    work()

@tasks.task(queue="q", transactional=True)
def in_transaction(conn) -> None:
    work()

if __name__ == "__main__":
    tasks.worker(drain_timeout=timedelta(0)).run(signals=True)
"""
COMMAND = "-m", "pgq_sql", "worker", "app:tasks", "--drain-timeout", "0s"


@pytest.mark.parametrize(
    ("kind", "command", "task", "expected"),
    [
        ("sync", COMMAND, "work", ("ready", 0)),
        ("async", COMMAND, "work", ("ready", 0)),
        ("sync", ["app.py"], "in_transaction", ("ready", 0)),
        ("sync", COMMAND, "time_out", ("scheduled", 1)),
    ],
)
def test_the_job_is_settled_after_the_exit_hooks(
    client, conn, database, tmp_path, kind, command, task, expected
):
    (tmp_path / "app.py").write_text(APP)
    hour = timedelta(hours=1)
    client.enqueue("q", {}, headers={"task": task}, visibility_timeout=hour, retry_delay=hour)
    env = {**os.environ, "PGQ_DSN": database, "KIND": kind}
    with subprocess.Popen(
        [sys.executable, *command], cwd=tmp_path, env=env, stderr=subprocess.PIPE, text=True
    ) as process:
        try:
            wait_until((tmp_path / "began").exists, PROGRAM_TIMEOUT)
            process.terminate()
            wait_until((tmp_path / "flushing").exists, WAIT_TIMEOUT)
            assert states(conn) == [("running", 1)]
            (tmp_path / "flushed").touch()
            _, log = process.communicate(timeout=WAIT_TIMEOUT)
        finally:
            process.kill()
    assert (process.returncode, "Traceback" in log) == (0, False), log
    assert ("will be retried" in log) == (task == "time_out")
    wait_until(lambda: states(conn) == [expected], WAIT_TIMEOUT)
