"""Running workers in tests."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Collection, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from datetime import timedelta
from typing import Any

import psycopg

from pgq_sql import Client, Job, Report, RunningJob, Worker
from pgq_sql.worker._core._handler_calls import HandlerCalls
from pgq_sql.worker._worker import _Worker
from support.postgres.servers import Connection, wait_until

WAIT_TIMEOUT = 20.0
"""The timeout, in seconds, for conditions that normally hold almost immediately."""
PROGRAM_TIMEOUT = 4 * WAIT_TIMEOUT
"""The timeout for a wait that includes the start of an interpreter and its imports."""
NEVER = 1000.0
"""An interval, in seconds, that does not elapse during a test."""
SECOND = timedelta(seconds=1)


@contextmanager
def running(worker: Worker) -> Iterator[Future[Report]]:
    """Run a worker in a thread. On exit, stop it and re-raise its exception, if any."""
    with ThreadPoolExecutor(1) as executor:
        future = executor.submit(worker.run)
        try:
            yield future
        finally:
            worker.stop()
            # Check even after a test failure, which the worker's exception may explain.
            future.result(WAIT_TIMEOUT)


class Record:
    """A handler that records its jobs."""

    def __init__(self) -> None:
        self.jobs: list[RunningJob] = []

    def __call__(self, job: RunningJob) -> None:
        self.jobs.append(job)

    @property
    def payloads(self) -> list[Any]:
        return [job.payload for job in self.jobs]

    def wait(self, count: int) -> None:
        """Wait until the handler has been called `count` times."""
        wait_until(lambda: len(self.jobs) >= count, WAIT_TIMEOUT, message=f"{count} jobs")


class Gate(Record):
    """A handler that waits for `open`, or until its lease is lost."""

    def __init__(self) -> None:
        super().__init__()
        self.open = threading.Event()

    def __call__(self, job: RunningJob) -> None:
        super().__call__(job)
        while not (self.open.wait(0.01) or job.lost.is_set()):
            pass


def set_timings(monkeypatch, **seconds):
    """Change the `Timings` of the workers that the test creates from now on."""
    monkeypatch.setattr(_Worker, "_timings", replace(_Worker._timings, **seconds))


def force_prefetch(monkeypatch, held):
    """Make workers hold `held` units, as they would after a run of fast jobs."""
    monkeypatch.setattr(HandlerCalls, "wanted", property(lambda self: held - self.active))


def states(conn: Connection) -> list[tuple[object, ...]]:
    """Return the state and attempt count of each unfinished job."""
    return conn.execute("select state, attempt from pgq_sql.jobs order by job_id").fetchall()


def listening(conn: Connection) -> list[int]:
    """Return the pids of the sessions that hold a queue's idle lock."""
    rows = conn.execute(
        "select distinct pid from pg_locks where locktype = 'advisory' and mode = 'ShareLock'"
        " and database = (select oid from pg_database where datname = current_database())"
    ).fetchall()
    return [int(str(pid)) for (pid,) in rows]


def wait_until_listening(worker: Worker, queues: Collection[str] = ("q",)) -> None:
    """Wait until the worker receives the notifications of these queues.

    An idle lock does not show that: `wait_begin` takes it and returns the channel for LISTEN.
    """

    def is_listening(queue: str) -> bool:
        poller = worker._dispatcher and worker._dispatcher._pollers.get(queue)
        return bool(poller and poller.policy.is_listening)

    wait_until(lambda: all(map(is_listening, queues)), WAIT_TIMEOUT)


def steal(client: Client, job: Job) -> None:
    """Take a job away from the worker that runs it."""
    assert client.release(job.job_id, job.token) == "released"


def crash(client: Client, job_id: int, times: int) -> None:
    """Claim the only job of queue q and let its lease expire, as a killed worker would."""
    for _ in range(times):
        (job,) = client.claim("q", "killed", visibility_timeout=timedelta(milliseconds=1))
        assert job.job_id == job_id
        time.sleep(0.002)
        client.sweep_queue("q")


def kill(conn: Connection) -> int:
    """Terminate all client and worker sessions, and return their number."""
    return len(
        conn.execute(
            "select pg_terminate_backend(pid) from pg_stat_activity"
            " where datname = current_database() and application_name ~ '^pgq_sql( |$)'"
        ).fetchall()
    )


def unreachable(*_args, **_kwargs):
    """Stand in for a database call during an outage."""
    raise psycopg.OperationalError("simulated outage")


def messages(records: list[logging.LogRecord], level: int) -> list[str]:
    """Return the messages that the worker logged at `level`."""
    return [
        record.getMessage()
        for record in records
        if record.levelno == level and record.name == "pgq_sql.worker"
    ]
