"""Measures what a queue costs the application whose database it shares.

The application is the workload of harness/workload.py. It runs beside no queue, beside pgq_sql with
the recommended options, and beside procrastinate. One worker serves 200 idle queues, and then one
of them receives 100 jobs/s. The jobs and the worker are those of `steady`. procrastinate's worker
has no list of queues, which is its cheapest way to serve all of them.

The contenders run in turn, because each would add to the latency of the others. Each has a new
server, so that no checkpoint adds full-page images to its WAL, and all have the same transactions
and jobs at the same times. The measurement lies between the worker's first two sweeps.
"""

from __future__ import annotations

import random
import time
from contextlib import ExitStack
from dataclasses import dataclass, replace
from statistics import median, quantiles

from bench.harness.cpu_time import cpu_seconds, cpu_seconds_with_descendants, parent
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Connection, Server
from bench.harness.task_queues import (
    OURS,
    PROCRASTINATE,
    RECOMMENDED,
    TaskLibrary,
    TaskQueue,
    available,
    send,
)
from bench.harness.workload import Workload, create_tables, workload
from bench.scenarios import steady

QUEUES = 200
RATE = 100
"""Jobs per second."""
SECONDS = 10
"""The duration of each situation. It covers two polls of an idle worker of either library."""
WARM_UP_SECONDS = 1
"""Before each situation, for the new sessions to plan their statements."""
BACK_OFF_SECONDS = 11
"""For the worker's first sweep, and for the pause between its polls to grow to poll_interval."""

PGQ = replace(RECOMMENDED, name=OURS.name, queues=QUEUES)
NO_QUEUE = "no queue"
IDLE, BUSY = f"{QUEUES} idle queues", f"{RATE} jobs/s"
P50, P99 = "pgbench's latency p50", "pgbench's latency p99"
CPU, OTHER_CPU = "server CPU time", "server CPU time without pgbench's sessions"
WAL = "WAL"
UNITS = {P50: "ms", P99: "ms", CPU: "ms/s", OTHER_CPU: "ms/s", WAL: "kB/s"}
WORKS = {
    f"{situation}: {figure}": unit for situation in (IDLE, BUSY) for figure, unit in UNITS.items()
}
"""The unit of each row."""


@dataclass(frozen=True)
class Period:
    """The start and end of a situation in Unix time, and what the server used per second."""

    start: float
    end: float
    usage: Round

    def figures(self, transactions: list[tuple[float, float]]) -> Round:
        """Return the usage, and the latency of the transactions that were due in the period."""
        times = [1000 * seconds for due, seconds in transactions if self.start <= due < self.end]
        p99 = quantiles(times, n=100, method="inclusive")[-1]
        return {P50: median(times), P99: p99, **self.usage}


def _counters(conn: Connection, running: Workload) -> Round:
    """Return the milliseconds of CPU time and the kilobytes of WAL that the server has used."""
    [(wal,)] = conn.execute("select pg_current_wal_insert_lsn() - '0/0'")
    own = conn.info.backend_pid
    server = cpu_seconds_with_descendants([parent(own)]) - cpu_seconds([own])
    others = server - cpu_seconds(running.sessions)
    return {CPU: 1000 * server, OTHER_CPU: 1000 * others, WAL: float(wal) / 1000}


def _observe(conn: Connection, running: Workload, scale: float) -> Period:
    """Wait for the warm-up, and measure one situation."""
    time.sleep(WARM_UP_SECONDS * scale)
    before, start = _counters(conn, running), time.time()
    time.sleep(SECONDS * scale)
    after, end = _counters(conn, running), time.time()
    return Period(
        start, end, {name: (after[name] - before[name]) / (end - start) for name in after}
    )


def _start_worker(queue: TaskQueue) -> None:
    """Start the worker, and let it finish job 0, which shows that it is ready."""
    process = queue.start()
    queue.ask("install")
    send(process, "work")
    queue.ask("enqueue", 1)
    queue.wait_until_finished(1)


def figures(library: TaskLibrary | None, seed: int, offsets: list[float], scale: float) -> Round:
    """Return the figures of both situations. `offsets` has the times of the jobs in the second."""
    with ExitStack() as stack:
        server = stack.enter_context(Server.temporary())
        queue = (
            TaskQueue(stack, server, library, 1 + len(offsets), steady.SLEEP) if library else None
        )
        database = queue.database if queue else server.create("")
        assert database
        create_tables(database)
        conn = stack.enter_context(database.connect())
        if queue:
            _start_worker(queue)
            time.sleep(BACK_OFF_SECONDS * scale)
        running = stack.enter_context(workload(database, conn, seed))
        periods = {IDLE: _observe(conn, running, scale)}
        if queue:
            now = time.monotonic()
            send(queue.producer, "offer_at", 1, *(now + offset for offset in offsets))
        periods[BUSY] = _observe(conn, running, scale)
        transactions = running.finish()
        if queue:
            queue.wait_until_finished(int(queue.producer.next_time()))
    return {
        f"{situation}: {figure}": value
        for situation, period in periods.items()
        for figure, value in period.figures(transactions).items()
    }


def measure(_server: Server, scale: float) -> Round:
    """Return each contender's figures."""
    contenders: dict[str, TaskLibrary | None] = {NO_QUEUE: None, PGQ.name: PGQ}
    if PROCRASTINATE in available():
        contenders[PROCRASTINATE.name] = PROCRASTINATE
    seconds = (WARM_UP_SECONDS + SECONDS) * scale
    seed, offsets = random.getrandbits(31), steady.random_times(round(RATE * seconds), seconds)
    return {
        f"{name}, {work}": value
        for name in shuffled(contenders)
        for work, value in figures(contenders[name], seed, offsets, scale).items()
    }


ROWS = [
    Row(work, f"{PGQ.name}, {work}", f"{other}, {work}", unit=unit)
    for work, unit in WORKS.items()
    for other in (NO_QUEUE, PROCRASTINATE.name)
]

SCENARIOS = [Scenario("application", measure, ROWS, lower_is_better=True, long=True)]
