"""Compares what a fleet of mostly idle workers costs the server with procrastinate's cost.

Both fleets run at the same time, each with its own server. They take turns at each load, and get
their jobs at the same random offsets. The CPU time is that of the workers' sessions.
"""

from __future__ import annotations

import os
import random
import tempfile
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from importlib.metadata import distribution
from pathlib import Path
from statistics import median

from bench.harness.cpu_time import cpu_seconds
from bench.harness.delays import Delays
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import ROOT, TIMEOUT, Server, wait_until
from bench.harness.steady_load import random_times
from bench.harness.task_apps.times import create_times
from bench.harness.task_queues import DEFAULT, OVERRIDES, PROCRASTINATE, TaskLibrary, available
from bench.harness.worker_command import WorkerCommand

SIZES = (1, 4, 16, 32)
QUEUES = [f"q{number}" for number in range(20)]
SECONDS = 10
"""The duration of a load, in which each worker reports once."""
MAX_JOBS = 10_000
CPU, WAIT = "server CPU time", "median wait"

PAYLOAD = "jsonb_build_object('number', %(number)s::integer)"
DELAY = "nullif(%(delay)s::float8, 0) * interval '1 s'"
ENQUEUE = f"select pgq_sql.enqueue(%(queue)s, {PAYLOAD}, delay => {DELAY})"
DEFER = (
    "select procrastinate_defer_jobs_v1(array[row(%(queue)s::text, 'handle', 0, null, null,"
    f" {PAYLOAD}, now() + {DELAY})::procrastinate_job_to_defer_v1])"
)
SESSIONS = """
select pid from pg_stat_activity
where datname = current_database() and backend_type = 'client backend' and pid <> pg_backend_pid()
"""


@dataclass(frozen=True)
class Load:
    """Jobs that arrive at random."""

    label: str
    rate: int
    queues: int = 1
    delay: float = 0


LIGHT = Load("5 jobs/s over 20 queues", 5, queues=len(QUEUES))
LOADS = [
    Load("50 jobs/s, one queue", 50),
    LIGHT,
    Load("5 jobs/s, delayed by 1 s", 5, delay=1),
]
WARM_UP = Load("warm-up", 10, queues=len(QUEUES))
"""Lets the sessions compile their functions, and the workers make their first sweep and report."""


class Fleet:
    """A library's server, workers and producer. `stack` ends all of them."""

    def __init__(self, stack: ExitStack, library: TaskLibrary, size: int, delays: Delays) -> None:
        is_peer = library is PROCRASTINATE
        self._enqueue = DEFER if is_peer else ENQUEUE
        self._enqueued = 0
        database = stack.enter_context(Server.temporary(delays)).create(_schema(library))
        self._conn = stack.enter_context(database.connect())
        starts = Path(stack.enter_context(tempfile.TemporaryDirectory()), "starts")
        self._starts = create_times(starts, MAX_JOBS)
        environment = {
            **{k: v for k, v in os.environ.items() if not k.upper().startswith(OVERRIDES)},
            "PYTHONPATH": os.pathsep.join([str(library.root / "python"), str(ROOT)]),
            "BENCH_URL": database.dsn,
            "BENCH_STARTS": str(starts),
        }
        command = f"bench.harness.fleet_main {library.distribution} {size} {' '.join(QUEUES)}"
        self._workers = stack.enter_context(WorkerCommand.start(command, environment))
        workers = "id) from procrastinate_workers" if is_peer else "worker) from pgq_sql.workers"
        wait_until(self._conn, f"select {size} = count(distinct {workers}", 0.1)

    def run(self, load: Load, offsets: list[float]) -> Round:
        """Enqueue a job at each of these times from now, and return the figures in milliseconds."""
        before, start, due = self._cpu_seconds(), time.monotonic(), {}
        for number, offset in enumerate(offsets, self._enqueued):
            time.sleep(max(0, start + offset - time.monotonic()))
            due[number] = time.monotonic() + load.delay
            queue = random.choice(QUEUES[: load.queues])
            values = {"queue": queue, "number": number, "delay": load.delay}
            self._conn.execute(self._enqueue.encode(), values)
        self._enqueued += len(offsets)
        self._wait_for_starts()
        used = sum(seconds - before.get(pid, 0) for pid, seconds in self._cpu_seconds().items())
        wait = median(self._starts[number] - at for number, at in due.items())
        return {CPU: 1000 * used / len(offsets), WAIT: 1000 * wait}

    def _wait_for_starts(self) -> None:
        deadline = time.monotonic() + TIMEOUT
        while not all(self._starts[: self._enqueued]):
            if self._workers.popen.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError("a job has not started")
            time.sleep(0.05)

    def _cpu_seconds(self) -> dict[int, float]:
        seconds = {}
        for (pid,) in self._conn.execute(SESSIONS):
            with suppress(OSError):  # The session has just ended.
                seconds[pid] = cpu_seconds([pid])
        return seconds


def _schema(library: TaskLibrary) -> str:
    if library is PROCRASTINATE:
        return distribution(library.name).locate_file("procrastinate/sql/schema.sql").read_text()
    queues = "".join(f"select pgq_sql.create_queue('{name}');" for name in QUEUES)
    return (library.root / "sql/pgq_sql.sql").read_text() + queues


def work(load: Load, size: int, figure: str) -> str:
    """Return the name of a row."""
    return f"{load.label}, fleet of {size}: {figure}"


def measure(server: Server, scale: float) -> Round:
    """Return each library's figures for each load and number of workers."""
    libraries = [each for each in available() if each in (DEFAULT, PROCRASTINATE)]
    seconds, result = SECONDS * scale, {}
    for size in SIZES:
        with ExitStack() as stack:
            fleets = {each.name: Fleet(stack, each, size, server.delays) for each in libraries}
            for fleet in fleets.values():
                fleet.run(WARM_UP, random_times(round(WARM_UP.rate * seconds / 2), seconds / 2))
            for load in LOADS:
                offsets = random_times(round(load.rate * seconds), seconds)
                for name in shuffled(fleets):
                    for figure, value in fleets[name].run(load, offsets).items():
                        result[f"{name}, {work(load, size, figure)}"] = value
    return result


ROWS = [
    Row(name, f"{DEFAULT.name}, {name}", f"{PROCRASTINATE.name}, {name}")
    for name in (work(load, n, figure) for figure in (CPU, WAIT) for load in LOADS for n in SIZES)
]
SCENARIOS = [Scenario("fleet", measure, ROWS, unit="ms", lower_is_better=True, long=True)]
