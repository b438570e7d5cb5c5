"""Compares the command `pgq worker` with those of Celery, Dramatiq and procrastinate.

Each library's own command runs the same blocking task, which logs five lines and writes a row. The
workers run one after another. After a warm-up, each gets 10 jobs/s and then a backlog. A second
worker of each library gets only the backlog, and logs through a filter and a JSON formatter. A
round fails if a row or a log line is missing or repeated.

Server CPU time is that of PostgreSQL and Redis, with the task's insert and without the enqueue, a
sweep or vacuum. Memory is the proportional set size (PSS) after the backlog.
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from dataclasses import replace
from statistics import median

from bench.harness import steady_load
from bench.harness.cpu_time import cpu_seconds_with_descendants
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import ROOT, TIMEOUT, Server
from bench.harness.task_apps import alone, json_logs, orders
from bench.harness.task_queues import (
    CELERY,
    DEFAULT,
    DRAMATIQ,
    PROCRASTINATE,
    TaskLibrary,
    TaskQueue,
    available,
)

FLAGS = "--processes 4"
CHILDREN = replace(DEFAULT, name="pgq_sql with 4 processes")
ALONE = "the task alone in eight threads"
PEERS = [CELERY, DRAMATIQ, PROCRASTINATE]
# At the level INFO, Celery and procrastinate would add their own lines to each job.
COMMANDS = {
    DEFAULT: "pgq_sql worker {app}:tasks",
    CHILDREN: "pgq_sql worker {app}:tasks " + FLAGS,
    CELERY: "celery --app {app} worker --pool prefork --concurrency 4 --loglevel warning"
    " --without-gossip --without-mingle --without-heartbeat",
    DRAMATIQ: "dramatiq {app} --processes 4",
    PROCRASTINATE: "procrastinate --app {app}.app --log-level warning worker --concurrency 8",
}
VARIABLES = {"dramatiq_queue_prefetch": "128", "dramatiq_worker_timeout": "50"}
"""The settings of dramatiq_app.work(), for which the command has no flags."""
BACKLOG = 2500
WARM_UP = 200
LOW_RATE = 10
SECONDS = 5
"""The duration of the low rate. pgq_sql's first sweep falls into it, and not into the backlog."""

RATE = "Backlog: throughput"
WORKER_CPU = "Backlog: worker CPU time"
SERVER_CPU = "Backlog: server CPU time"
JSON_RATE = "Log filter and JSON: throughput"
JSON_CPU = "Log filter and JSON: worker CPU time"
MEMORY = "Worker memory"
LATENCY = f"{LOW_RATE} jobs/s: pick-up latency"
LOW_RATE_CPU = f"{LOW_RATE} jobs/s: worker CPU time"
UNITS = {
    RATE: "jobs/s",
    MEMORY: "MB",
    WORKER_CPU: "ms/job",
    SERVER_CPU: "ms/job",
    JSON_RATE: "jobs/s",
    JSON_CPU: "ms/job",
    LATENCY: "ms",
    LOW_RATE_CPU: "ms/job",
}


class Contender:
    """A library's queue and worker, and the database to which its task writes."""

    def __init__(
        self, stack: ExitStack, server: Server, library: TaskLibrary, *, logs_json: bool = False
    ) -> None:
        """Start the worker. `stack` ends it."""
        self.database = stack.enter_context(server.database(orders.SCHEMA))
        self.queue = TaskQueue(stack, server, library, BACKLOG, orders_url=self.database.dsn)
        self.queue.ask("install")
        variables = VARIABLES | ({"BENCH_JSON_LOGS": "1"} if logs_json else {})
        self.worker = self.queue.start_command(COMMANDS[library], variables)
        self._line_end = json_logs.LINE_END if logs_json else ""
        self._servers = {self.queue.server_pid, self.database.pid()}
        self._numbers: list[int] = []

    def warm_up(self, scale: float) -> None:
        """Wait for the worker's start, and run some jobs."""
        self.offer([0])
        self.offer(steady_load.random_times(round(WARM_UP * scale), seconds=scale))

    def offer(self, offsets: list[float]) -> Round:
        """Run a job at each of these times from now, and return the figures."""
        self._expect(len(offsets))
        before = self._cpu_milliseconds()[WORKER_CPU]
        delays = steady_load.offer(self.queue, 0, offsets)
        used = self._cpu_milliseconds()[WORKER_CPU] - before
        return {LATENCY: 1000 * median(delays), LOW_RATE_CPU: used / len(offsets)}

    def drain(self, jobs: int) -> Round:
        """Run a backlog, and return the figures."""
        self._expect(jobs)
        with self.worker.paused():
            self.queue.ask("fill", jobs)
            self.queue.analyze()
            before = self._cpu_milliseconds()
        self.queue.wait_until_finished(jobs)
        seconds = time.monotonic() - min(self.queue.starts[:jobs])
        used = {name: (now - before[name]) / jobs for name, now in self._cpu_milliseconds().items()}
        return {**used, RATE: jobs / seconds, MEMORY: self.worker.megabytes()}

    def verify(self) -> None:
        """Fail unless each job has written its row and its log lines once."""
        name = self.queue.library.name
        if not orders.all_written(self.database.dsn, self._numbers):
            raise RuntimeError(f"{name} lost or repeated rows")
        # A peer's last lines can reach the log after the ack.
        deadline = time.monotonic() + TIMEOUT
        while not orders.all_logged(self._log(), self._numbers):
            if time.monotonic() > deadline:
                raise RuntimeError(f"{name} lost or repeated log lines")
            time.sleep(0.1)

    def _log(self) -> str:
        """Return the worker's log lines that have the expected format."""
        lines = self.worker.log.read_text().splitlines()
        return "\n".join(line for line in lines if line.endswith(self._line_end))

    def _expect(self, jobs: int) -> None:
        """Prepare for more jobs, whose numbers start at 0 again."""
        self._numbers += range(jobs)
        for number in range(jobs):
            self.queue.starts[number] = 0.0

    def _cpu_milliseconds(self) -> Round:
        return {
            WORKER_CPU: 1000 * cpu_seconds_with_descendants([self.worker.popen.pid]),
            SERVER_CPU: 1000 * cpu_seconds_with_descendants(self._servers),
        }


def rate_without_queue(server: Server, jobs: int) -> float:
    """Return the calls per second of the task alone."""
    with server.database(orders.SCHEMA) as database, tempfile.TemporaryFile() as log:
        command = [sys.executable, "-m", alone.__name__, database.dsn, str(jobs)]
        return float(subprocess.check_output(command, stderr=log, cwd=ROOT))


def measure(server: Server, scale: float) -> Round:
    """Return the figures of each command that can run on this machine."""
    offsets = steady_load.random_times(round(LOW_RATE * SECONDS * scale), SECONDS * scale)
    backlog = round(BACKLOG * scale)
    found = {ALONE: rate_without_queue(server, backlog)}
    for library in shuffled([DEFAULT, CHILDREN, *(p for p in PEERS if p in available())]):
        with ExitStack() as stack:
            contender = Contender(stack, server, library)
            contender.warm_up(scale)
            figures = contender.offer(offsets) | contender.drain(backlog)
            contender.verify()
        with ExitStack() as stack:
            contender = Contender(stack, server, library, logs_json=True)
            contender.warm_up(scale)
            with_json = contender.drain(backlog)
            contender.verify()
        figures |= {JSON_RATE: with_json[RATE], JSON_CPU: with_json[WORKER_CPU]}
        found |= {f"{library.name}, {figure}": value for figure, value in figures.items()}
    return found


ROWS = [
    Row(
        figure,
        f"{DEFAULT.name}, {figure}",
        f"{other.name}, {figure}",
        target=1.2 if figure in (RATE, JSON_RATE) and other is DRAMATIQ else None,
        unit=unit,
        lower_is_better=figure not in (RATE, JSON_RATE),
    )
    for figure, unit in UNITS.items()
    for other in (CHILDREN, *PEERS)
]
NEAR_LIMIT = Row("default settings against the task alone", f"{DEFAULT.name}, {RATE}", ALONE)
AGAINST_CELERY = [
    Row(f"child processes, {figure}", f"{CHILDREN.name}, {figure}", f"Celery, {figure}", target=2.0)
    for figure in (RATE, JSON_RATE)
]

SCENARIOS = [Scenario("commands", measure, [*ROWS, NEAR_LIMIT, *AGAINST_CELERY])]
