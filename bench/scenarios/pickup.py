"""The latency from enqueue to the handler of an idle worker."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace

import psycopg
from psycopg.conninfo import make_conninfo

from bench.harness.contenders import PAYLOAD
from bench.harness.result import Run
from bench.harness.scenario import Scenario, Size
from bench.harness.server import Connection, Server
from bench.harness.workers import LISTENER, PGQUEUER_ONE, TIMEOUT, Running, Subject, running
from bench.scenarios.client_overhead import DOCUMENT
from bench.scenarios.latency import BARE_INSERT, percentiles
from pgq_sql import Client

WARM_UP = 3
"""Jobs excluded from the result while connections are opened and plans are cached."""
PRODUCER = "producer"
QUIET = "100 ms"
"""A worker counts as idle after this long without a query. It polls rapidly just after a job."""
IDLE = f"""
select count(*) > 0 and bool_and(state = 'idle' and clock_timestamp() - state_change > '{QUIET}')
from pg_stat_activity
where datname = current_database() and backend_type = 'client backend'
  and application_name <> '{PRODUCER}'
"""

Enqueue = Callable[[], object]


@dataclass(frozen=True, kw_only=True)
class Pickup(Scenario):
    """Measures from the enqueue call to the handler call in the worker's process.

    All workers run at once, each in its own database, and receive jobs alternately.
    """

    subjects: tuple[Subject, ...]
    jobs: int = 200
    figures: tuple[str, ...] = ("p50_ms", "p95_ms", "p99_ms")

    def round(self, server: Server, size: Size, _number: int, /) -> dict[str, Run]:
        """Measure each installed worker."""
        jobs = max(3, round(self.jobs * size.scale))
        with ExitStack() as stack:
            waiting = [
                stack.enter_context(_waiting(replace(server, name=f"{server.name}_{index}"), one))
                for index, one in enumerate(self.subjects)
                if one.installed
            ]
            times = [[one.once() for one in waiting] for _ in range(WARM_UP + jobs)][WARM_UP:]
        return {
            one.name: Run(percentiles(seconds))
            for one, seconds in zip(waiting, zip(*times, strict=True), strict=True)
        }


@dataclass(frozen=True)
class _IdleWorker:
    """An idle worker and its producer."""

    name: str
    worker: Running
    watcher: Connection
    enqueue: Enqueue

    def once(self) -> float:
        """Wait until the worker is idle, enqueue a job and return the latency in seconds."""
        deadline = time.monotonic() + TIMEOUT
        while not self._is_idle():
            if time.monotonic() > deadline:
                raise RuntimeError(f"{self.name} did not become idle")
            time.sleep(0.01)
        began = time.monotonic()
        self.enqueue()
        return self.worker.next_call()[0] - began

    def _is_idle(self) -> bool:
        row = self.watcher.execute(IDLE.encode()).fetchone()
        return row is not None and bool(row[0])


@contextmanager
def _waiting(server: Server, subject: Subject) -> Iterator[_IdleWorker]:
    dsn = make_conninfo(server.dsn, application_name=PRODUCER)
    with (
        server.fresh(subject) as watcher,
        running(subject, server.dsn, 0) as worker,
        _producer(dsn, subject) as enqueue,
    ):
        watcher.execute(f"set application_name = {PRODUCER}".encode())
        yield _IdleWorker(subject.name, worker, watcher, enqueue)


@contextmanager
def _producer(dsn: str, subject: Subject) -> Iterator[Enqueue]:
    """Yield an enqueue function of the subject's own client. Each sends one statement."""
    if subject is PGQUEUER_ONE:
        from pgqueuer.db import SyncPsycopgDriver
        from pgqueuer.queries import SyncQueries

        with psycopg.connect(dsn, autocommit=True) as conn:
            queries = SyncQueries(SyncPsycopgDriver(conn))
            yield lambda: queries.enqueue("bench", PAYLOAD.strip("'").encode())
    elif subject is LISTENER:
        with psycopg.connect(dsn, autocommit=True) as conn:
            yield lambda: conn.execute(BARE_INSERT.encode())
    else:
        with Client(dsn) as client:
            yield lambda: client.enqueue("bench", DOCUMENT)
