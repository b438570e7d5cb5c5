"""The latency of an idle SQL consumer, compared with a minimal LISTEN loop."""

from __future__ import annotations

import statistics
import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from queue import SimpleQueue

from bench.harness.contenders import OURS, PAYLOAD
from bench.harness.result import Run
from bench.harness.scenario import Scenario, Size
from bench.harness.server import Connection, Server
from pgq_sql import Client, RunningJob, Worker

TIMEOUT = 10.0
BARE_INSERT = f"""
with new as (insert into bare (payload) values ({PAYLOAD}) returning id)
select pg_notify('bare', '') from new
"""


@dataclass(frozen=True, kw_only=True)
class Latency(Scenario):
    """Measures from the enqueue call until the consumer has fetched the job.

    pgq_sql alternates with a bare INSERT, NOTIFY and SELECT in the same database.
    """

    jobs: int = 100
    worker_jobs: int = 50
    figures: tuple[str, ...] = ("p50_ms", "p95_ms", "p99_ms")

    def round(self, server: Server, size: Size, _number: int, /) -> dict[str, Run]:
        """Measure both SQL consumers and a Worker."""
        with server.fresh(OURS) as conn:
            conn.execute(
                "create table bare (id bigint generated always as identity primary key,"
                " payload jsonb not null)"
            )
            conn.execute("checkpoint")
            ours, bare = _QueueConsumer(server), _BareConsumer(server)
            producer = server.connect()
            times: dict[str, list[float]] = {"pgq_sql": [], "bare": []}
            with producer, ours.conn, bare.conn, ThreadPoolExecutor(1) as thread:
                for _ in range(max(3, round(self.jobs * size.scale))):
                    for name, consumer in (("pgq_sql", ours), ("bare", bare)):
                        times[name].append(_once(producer, consumer, thread))
            times["Worker"] = _worker(
                server.dsn, conn, max(3, round(self.worker_jobs * size.scale))
            )
        return {name: Run(percentiles(samples)) for name, samples in times.items()}


class _Consumer:
    """A session that waits for one job after another."""

    insert: str

    def __init__(self, server: Server) -> None:
        self.conn = server.connect()

    def begin(self) -> None:
        """Prepare to wait for a notification."""
        raise NotImplementedError

    def take(self) -> bool:
        """Fetch the job, if there is one."""
        raise NotImplementedError

    def end(self) -> None:
        """Finish the fetched job."""
        raise NotImplementedError

    def wait(self, ready: threading.Event) -> float:
        """Wait for a job and return the time at which it was fetched."""
        self.begin()
        ready.set()
        deadline = time.monotonic() + TIMEOUT
        while time.monotonic() < deadline:
            if list(self.conn.notifies(timeout=1, stop_after=1)) and self.take():
                taken = time.perf_counter()
                self.end()
                return taken
        raise RuntimeError(f"no job arrived within {TIMEOUT:.0f} s")


class _QueueConsumer(_Consumer):
    insert = OURS.enqueue

    def __init__(self, server: Server) -> None:
        super().__init__(server)
        self._jobs: list[tuple[object, ...]] = []
        self._listening = False

    def begin(self) -> None:
        row = self.conn.execute("select pgq_sql.wait_begin('bench')").fetchone()
        assert row is not None
        if not self._listening:
            self.conn.execute(f'listen "{row[0]}"'.encode())
            self._listening = True
        assert not self.take()

    def take(self) -> bool:
        self._jobs = self.conn.execute(
            "select job_id, token, payload from pgq_sql.claim('bench', 'w')"
        ).fetchall()
        return bool(self._jobs)

    def end(self) -> None:
        self.conn.execute("select pgq_sql.wait_end('bench')")
        for job in self._jobs:
            self.conn.execute("select pgq_sql.ack(%s, %s)", job[:2])


class _BareConsumer(_Consumer):
    insert = BARE_INSERT

    def begin(self) -> None:
        self.conn.execute("listen bare")

    def take(self) -> bool:
        return bool(self.conn.execute("select id, payload from bare limit 1").fetchall())

    def end(self) -> None:
        self.conn.execute("delete from bare")


def _once(producer: Connection, consumer: _Consumer, thread: ThreadPoolExecutor) -> float:
    ready = threading.Event()
    taken = thread.submit(consumer.wait, ready)
    if not ready.wait(TIMEOUT):
        raise RuntimeError("the consumer did not become ready")
    # The thread cannot signal that it has started to block, so allow time for that.
    time.sleep(0.01)
    began = time.perf_counter()
    producer.execute(consumer.insert.encode())
    return taken.result() - began


def _worker(dsn: str, conn: Connection, jobs: int) -> list[float]:
    """Return the delays from the enqueue call to the start of a Worker's handler."""
    begun: SimpleQueue[float] = SimpleQueue()

    def handler(_job: RunningJob) -> None:
        begun.put(time.perf_counter())

    times: list[float] = []
    with Client(dsn) as client, ThreadPoolExecutor(1) as thread:
        worker = Worker(client, {"bench": handler}, concurrency=1)
        running = thread.submit(worker.run)
        try:
            for _ in range(jobs):
                _until(lambda: _idle(conn))
                began = time.perf_counter()
                conn.execute(OURS.enqueue.encode())
                times.append(begun.get(timeout=TIMEOUT) - began)
        finally:
            worker.stop()
            running.result()
    return times


def _idle(conn: Connection) -> bool:
    """Whether a consumer holds the idle lock."""
    row = conn.execute(
        "select count(*) from pg_locks l join pg_database d on d.oid = l.database"
        " where d.datname = current_database() and locktype = 'advisory' and mode = 'ShareLock'"
    ).fetchone()
    return row is not None and row[0] == 1


def _until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        if time.monotonic() > deadline:
            raise RuntimeError("the worker did not become idle")
        time.sleep(0.01)
    # A worker polls rapidly just after a job. Wait until it has backed off.
    time.sleep(0.1)


def percentiles(seconds: Iterable[float]) -> dict[str, float]:
    """Return the percentiles of the durations in milliseconds."""
    samples = sorted(one * 1000 for one in seconds)
    return {
        "p50_ms": statistics.median(samples),
        "p95_ms": samples[int(len(samples) * 0.95)],
        "p99_ms": samples[int(len(samples) * 0.99)],
    }
