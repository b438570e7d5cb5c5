"""Compares the recommended worker command with threads, Celery, Dramatiq and procrastinate.

Each library's own command runs the same blocking task, which logs five lines and writes a row. The
workers run one after another. After a warm-up, each gets 10 jobs/s and then a backlog. A round
fails if a row or a log line is missing or repeated.

Server CPU time is that of PostgreSQL and Redis, with the task's insert and without the enqueue, a
sweep or vacuum. Memory is the proportional set size (PSS) after the backlog.
"""

from __future__ import annotations

import time
from contextlib import ExitStack
from dataclasses import replace
from statistics import median

from bench.harness import steady_load
from bench.harness.cpu_time import cpu_seconds_with_descendants
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import TIMEOUT, Server
from bench.harness.task_apps import orders
from bench.harness.task_queues import (
    CELERY,
    DRAMATIQ,
    PROCRASTINATE,
    RECOMMENDED,
    TaskLibrary,
    TaskQueue,
    available,
)

FLAGS = "--processes 4 --announce-stop"
THREADS = replace(RECOMMENDED, name="pgq_sql in threads")
PEERS = [CELERY, DRAMATIQ, PROCRASTINATE]
# At the level INFO, Celery and procrastinate would add their own lines to each job.
COMMANDS = {
    RECOMMENDED: "pgq_sql worker {app}:tasks " + FLAGS,
    THREADS: "pgq_sql worker {app}:tasks --announce-stop",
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
MEMORY = "Worker memory"
LATENCY = f"{LOW_RATE} jobs/s: pick-up latency"
LOW_RATE_CPU = f"{LOW_RATE} jobs/s: worker CPU time"
UNITS = {
    RATE: "jobs/s",
    MEMORY: "MB",
    WORKER_CPU: "ms/job",
    SERVER_CPU: "ms/job",
    LATENCY: "ms",
    LOW_RATE_CPU: "ms/job",
}


class Contender:
    """A library's queue and worker, and the database to which its task writes."""

    def __init__(self, stack: ExitStack, server: Server, library: TaskLibrary) -> None:
        """Start the worker. `stack` ends it."""
        self.database = stack.enter_context(server.database(orders.SCHEMA))
        self.queue = TaskQueue(stack, server, library, BACKLOG, orders_url=self.database.dsn)
        self.queue.ask("install")
        self.worker = self.queue.start_command(COMMANDS[library], VARIABLES)
        self._servers = {self.queue.server_pid, self.database.pid()}
        self._numbers: list[int] = []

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
        while not orders.all_logged(self.worker.log.read_text(), self._numbers):
            if time.monotonic() > deadline:
                raise RuntimeError(f"{name} lost or repeated log lines")
            time.sleep(0.1)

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


def measure(server: Server, scale: float) -> Round:
    """Return the figures of each command that can run on this machine."""
    offsets = steady_load.random_times(round(LOW_RATE * SECONDS * scale), SECONDS * scale)
    found: Round = {}
    for library in shuffled([RECOMMENDED, THREADS, *(p for p in PEERS if p in available())]):
        with ExitStack() as stack:
            contender = Contender(stack, server, library)
            contender.offer([0])  # waits for the worker's start
            contender.offer(steady_load.random_times(round(WARM_UP * scale), seconds=scale))
            figures = contender.offer(offsets) | contender.drain(round(BACKLOG * scale))
            contender.verify()
        found |= {f"{library.name}, {figure}": value for figure, value in figures.items()}
    return found


ROWS = [
    Row(
        figure,
        f"{RECOMMENDED.name}, {figure}",
        f"{other.name}, {figure}",
        target=1.0 if (figure, other) == (RATE, CELERY) else None,
        unit=unit,
        lower_is_better=figure != RATE,
    )
    for figure, unit in UNITS.items()
    for other in (THREADS, *PEERS)
]

SCENARIOS = [Scenario("commands", measure, ROWS)]
