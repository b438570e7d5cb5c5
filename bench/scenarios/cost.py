"""Compares the CPU time, pick-up latency and WAL of a job with those of procrastinate.

The jobs and workers are those of `steady`, and pgq_sql's queue has the recommended settings. The
contenders of a case run during the same minute, each on a new server, so that a change in the
machine's speed affects them alike. An identical copy of pgq_sql is the control of each case.

Autovacuum is off, because an analyze of the small tables at a random moment can change the plans.
"""

from __future__ import annotations

import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass, replace
from statistics import median

import psycopg

from bench.harness import cpu_time
from bench.harness.delays import Delays
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Connection, Server
from bench.harness.task_queues import (
    OURS,
    PROCRASTINATE,
    RECOMMENDED,
    TASK_OPTIONS,
    TaskLibrary,
    TaskQueue,
    available,
)
from bench.scenarios import steady

SECONDS = 60
WARM_UP_SECONDS = 12
"""A worker sweeps after 5 s, and again 60 to 66 s later. The minute includes that second sweep."""
CONTROL = "control"
BUSY = "busy CPUs"
"""The percentage of the machine's CPU time that was not idle during a minute."""
SERVER, TOTAL, LATENCY, WAL = "server CPU time", "total CPU time", "pick-up latency", "WAL"
UNITS = {SERVER: "ms/job", TOTAL: "ms/job", LATENCY: "ms", WAL: "bytes/job"}


@dataclass(frozen=True)
class Minute:
    """Cases that run together, and share one contender of procrastinate."""

    name: str
    rate: int
    workers: int
    variants: dict[str, TaskLibrary]
    """The cases besides the one with the recommended settings."""

    @property
    def cases(self) -> dict[str, TaskLibrary]:
        """The configuration of pgq_sql in each case."""
        others = {f"{self.name}, {name}": each for name, each in self.variants.items()}
        return {self.name: RECOMMENDED, **others}


VARIANTS = {"returned value": replace(RECOMMENDED, has_result=True), "task options": TASK_OPTIONS}
# More contenders per minute would saturate 2 CPUs. That favors pgq_sql, which then claims batches.
MINUTES = [
    Minute("10 jobs/s", 10, 1, VARIANTS),
    Minute("50 jobs/s", 50, 1, {}),
    Minute("10 jobs/s, 3 workers", 10, 3, {}),
]
CASES = [case for minute in MINUTES for case in minute.cases]
TARGETS = {("10 jobs/s", SERVER): 1.0, ("50 jobs/s", SERVER): 1.0}


@dataclass(frozen=True)
class Contender:
    """A running queue, and a connection to another database of its server."""

    queue: TaskQueue
    monitor: Connection

    def run(self, offsets: list[float]) -> Round:
        """Offer a job at each of these times from now, and return the figures."""
        before = self._counters()
        delays = steady.offer(self.queue, steady.FIRST_MEASURED, offsets)
        used = {name: (now - before[name]) / len(offsets) for name, now in self._counters().items()}
        return {**used, LATENCY: 1000 * median(delays)}

    def _counters(self) -> Round:
        [(wal,)] = self.monitor.execute("select pg_current_wal_insert_lsn() - '0/0'")
        return {
            SERVER: 1000 * cpu_time.cpu_seconds_with_descendants([self.queue.server_pid]),
            TOTAL: 1000 * self.queue.cpu_seconds(),
            WAL: float(wal),
        }


def _run_minute(minute: Minute, scale: float, delays: Delays) -> Round:
    libraries = {
        f"{role}, {case}": library
        for case, library in minute.cases.items()
        for role in (OURS.name, CONTROL)
    }
    if PROCRASTINATE in available():
        libraries[f"{PROCRASTINATE.name}, {minute.name}"] = PROCRASTINATE
    names, seconds = shuffled(libraries), SECONDS * scale
    times = steady.random_times(round(minute.rate * seconds), seconds)
    # The gaps between jobs are the same for all, but their jobs do not arrive together.
    offsets = [
        sorted((each + seconds * place / len(names)) % seconds for each in times)
        for place in range(len(names))
    ]

    def start(name: str, own: ExitStack) -> Contender:
        server = own.enter_context(Server.temporary(delays, autovacuum="off"))
        monitor = own.enter_context(psycopg.connect(server.uri, autocommit=True))
        warm_up = WARM_UP_SECONDS * scale
        queue = steady.start(own, server, libraries[name], minute.workers, len(times), warm_up)
        return Contender(queue, monitor)

    with ExitStack() as stack, ThreadPoolExecutor(len(names)) as pool:
        stacks = [stack.enter_context(ExitStack()) for _ in names]
        contenders = list(pool.map(start, names, stacks))
        ticks = cpu_time.machine_ticks()
        found = list(pool.map(Contender.run, contenders, offsets))
        busy = 100 - cpu_time.percentage_since(ticks, "idle", "iowait")
        list(pool.map(ExitStack.close, stacks))
    print(f"{minute.name}: the CPUs were {busy}% busy", file=sys.stderr)
    return {f"{BUSY}, {minute.name}": float(busy)} | {
        f"{name}: {figure}": value
        for name, figures in zip(names, found, strict=True)
        for figure, value in figures.items()
    }


def measure(server: Server, scale: float) -> Round:
    """Return each contender's figures, and the machine's load in each minute."""
    return {
        name: value
        for each in MINUTES
        for name, value in _run_minute(each, scale, server.delays).items()
    }


ROWS = [
    Row(
        f"{case}: {figure}",
        f"{OURS.name}, {case}: {figure}",
        f"{PROCRASTINATE.name}, {minute.name}: {figure}",
        TARGETS.get((case, figure)),
        unit,
        control=f"{CONTROL}, {case}: {figure}",
    )
    for figure, unit in UNITS.items()
    for minute in MINUTES
    for case in minute.cases
]

SCENARIOS = [Scenario("cost", measure, ROWS, lower_is_better=True, long=True)]
