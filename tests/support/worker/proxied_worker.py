"""Runs a sync or async worker, usually through the fault-injecting proxy."""

from __future__ import annotations

import asyncio
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, TypeAlias

import pytest

from pgq_sql import (
    AsyncClient,
    AsyncRunningJob,
    AsyncWorker,
    Client,
    Consumer,
    Report,
    RunningJob,
    Worker,
)
from support.postgres.proxy import Proxy
from support.postgres.servers import Connection, wait_until

AnyJob: TypeAlias = RunningJob | AsyncRunningJob

WAIT_TIMEOUT = 60.0
EFFECT = "insert into effects select %s"
SETTLE = (", job_ids =>", "), pg_catalog.set_config('lock_timeout'")
"""The texts that only a worker's settlements contain: in settle_and_claim, and in a lone ack."""

both = pytest.mark.parametrize("kind", ["sync", "async"])
async_in_lab = pytest.mark.parametrize(
    "kind", ["sync", pytest.param("async", marks=pytest.mark.lab)]
)
"""Like `both`, for tests of the dispatcher and its threads, which the two workers share."""


class Work:
    """A handler for either worker that records its job, waits for `go`, and calls `act`.

    With `transaction`, it inserts a row into `effects` in the job's transaction before `act`.
    """

    def __init__(
        self, *, transaction: bool = False, act: Callable[[AnyJob], object] = bool
    ) -> None:
        self._transaction = transaction
        self._act = act
        self.go = threading.Event()
        self.go.set()
        self.jobs: list[AnyJob] = []
        self.lost: list[AnyJob] = []
        """The jobs that were lost or cancelled while waiting for `go`."""

    def sync(self, job: RunningJob) -> object:
        self.jobs.append(job)
        while not self.go.wait(0.01):
            if job.lost.is_set():
                self.lost.append(job)
                return None
        if self._transaction:
            with job.transaction() as conn:
                conn.execute(EFFECT, [job.job_id])
        return self._act(job)

    async def coroutine(self, job: AsyncRunningJob) -> object:
        self.jobs.append(job)
        try:
            while not self.go.is_set():
                await asyncio.sleep(0.01)
        except asyncio.CancelledError:
            self.lost.append(job)
            raise
        if self._transaction:
            async with job.transaction() as conn:
                await conn.execute(EFFECT, [job.job_id])
        return self._act(job)

    @property
    def runs(self) -> Counter[int]:
        """The number of calls by job id."""
        return Counter(job.job_id for job in self.jobs)

    def wait(self, count: int) -> None:
        """Wait until the handler has been called `count` times."""
        wait_until(lambda: len(self.jobs) >= count, WAIT_TIMEOUT, message=f"{count} runs")


@dataclass
class RunningWorker:
    """A worker running in a background thread."""

    worker: Worker | AsyncWorker
    end: Future[Report]

    @property
    def report(self) -> Report:
        return self.worker.report

    def wait(self, **counts: int) -> None:
        """Wait until the report reaches the given counts."""
        wait_until(
            lambda: all(getattr(self.report, name) >= count for name, count in counts.items()),
            WAIT_TIMEOUT,
            message=str(counts),
        )


@contextmanager
def running_worker(
    kind: str, dsn: str, work: Work, *, timeout: timedelta | None = None, **options: Any
) -> Iterator[RunningWorker]:
    """Run a "sync" or "async" worker on queue q, with `timeout` as the handler timeout.

    On exit, stop the worker and re-raise its exception, if any.
    """
    made: Future[Worker | AsyncWorker] = Future()

    def run_threads() -> Report:
        with Client(dsn) as client:
            worker = Worker(client, {"q": Consumer(work.sync, timeout=timeout)}, **options)
            made.set_result(worker)
            return worker.run()

    async def run_loop() -> Report:
        async with AsyncClient(dsn) as client:
            worker = AsyncWorker(
                client, {"q": Consumer(work.coroutine, timeout=timeout)}, **options
            )
            made.set_result(worker)
            return await worker.run()

    with ThreadPoolExecutor(1) as executor:
        end = executor.submit(run_threads if kind == "sync" else lambda: asyncio.run(run_loop()))
        running = RunningWorker(made.result(WAIT_TIMEOUT), end)
        try:
            yield running
        finally:
            running.worker.stop()
            end.result(WAIT_TIMEOUT)


@contextmanager
def restoring(proxy: Proxy) -> Iterator[None]:
    """On exit, clear all faults and cut hanging connections so that the worker can stop."""
    try:
        yield
    finally:
        proxy.disarm()
        proxy.restore()
        proxy.cut()


def all_done(conn: Connection) -> None:
    """Wait until no job is left."""
    wait_until(lambda: not _rows(conn, "select from pgq_sql.jobs limit 1"), WAIT_TIMEOUT)


def effects(conn: Connection) -> Counter[int]:
    """Return the number of rows in `effects` by job id."""
    return Counter(int(str(job_id)) for (job_id,) in _rows(conn, "select * from effects"))


def _rows(conn: Connection, query: Any) -> list[tuple[object, ...]]:
    return conn.execute(query).fetchall()
