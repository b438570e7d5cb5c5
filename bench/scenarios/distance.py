"""Compares workers whose jobs take time, on a simulated remote server.

Only the workers' connections are delayed. Each case is a scenario that is stored separately. If a
library runs with several settings, its best value of the round counts. A wait lasts from the return
of the enqueue to the start of the job.
"""

from __future__ import annotations

import random
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from statistics import median, quantiles

from bench.harness.delays import Delays
from bench.harness.remote_workers import SLEEP, Contender, RemoteWorkers
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Server
from bench.harness.task_queues import (
    CELERY,
    DEFAULT,
    DRAMATIQ,
    PROCRASTINATE,
    peer_versions,
)
from bench.scenarios.commands import CHILDREN, COMMANDS, PEERS

GROUP = "distance"
NEAR, FAR = Delays(3, 1), Delays(3, 80)
SLOTS = 4
SEED = 1
WARM_UP = 2
"""The seconds at the start of each load that do not count."""
SPARE_JOBS = 600
"""More than any worker prefetches, so that each has to fetch jobs until the end."""
MIXED_WORKERS, MIXED_LOAD = 3, 0.5
SLOW_SHARE, SLOW_SECONDS = 0.03, (2, 5)


def backlog_rate(workers: RemoteWorkers, seconds: float) -> float:
    """Return the jobs per second that one worker starts from a backlog."""
    workers.start(1, backlog=round((WARM_UP + seconds) * SLOTS / SLEEP) + SPARE_JOBS)
    time.sleep(WARM_UP)
    begin = time.monotonic()
    time.sleep(seconds)
    workers.queue.check_processes()
    return sum(begin <= start < begin + seconds for start in workers.queue.starts) / seconds


def mixed_wait(workers: RemoteWorkers, seconds: float) -> float:
    """Return the 99th percentile of the milliseconds for which mixed jobs wait."""
    jobs = _mixed_jobs(seconds)
    for number, duration in enumerate(jobs.values(), 1):
        workers.queue.extra_sleep[number] = duration - SLEEP
    workers.start(MIXED_WORKERS, backlog=1)
    time.sleep(WARM_UP)  # The first job shows only that one of the workers is ready.
    return _p99(jobs, workers.offer(1, list(jobs)))


def _mixed_jobs(seconds: float) -> dict[float, float]:
    """Return each job's duration by its time of arrival. Every contender gets the same jobs."""
    generator = random.Random(SEED)
    mean = SLOW_SHARE * median(SLOW_SECONDS) + (1 - SLOW_SHARE) * SLEEP
    arrivals = _arrivals(generator, MIXED_LOAD * MIXED_WORKERS * SLOTS / mean, WARM_UP + seconds)
    slow = generator.sample(arrivals, round(SLOW_SHARE * len(arrivals)))
    return {at: generator.uniform(*SLOW_SECONDS) if at in slow else SLEEP for at in arrivals}


def _arrivals(generator: random.Random, rate: float, seconds: float) -> list[float]:
    return sorted(generator.uniform(0, seconds) for _ in range(round(rate * seconds)))


def _p99(jobs: dict[float, float], waits: list[float]) -> float:
    counted = [wait for arrival, wait in zip(jobs, waits, strict=True) if arrival >= WARM_UP]
    return 1000 * quantiles(counted, n=100, method="inclusive")[-1]


def _celery(flags: str) -> Contender:
    return Contender(CELERY, f"{COMMANDS[CELERY]} {flags}")


def _dramatiq(prefetch: int) -> Contender:
    variables = {"dramatiq_queue_prefetch": str(prefetch), "dramatiq_worker_timeout": "10"}
    return Contender(DRAMATIQ, f"dramatiq {{app}} --processes 1 --threads {SLOTS}", variables)


OURS = Contender(DEFAULT, f"{COMMANDS[DEFAULT]} --concurrency {SLOTS}")
IN_CHILDREN = Contender(CHILDREN, COMMANDS[CHILDREN])
NO_PREFETCH = Contender(replace(DEFAULT, name="`--prefetch 0`"), f"{OURS.command} --prefetch 0")
TRANSACTION = Contender(
    replace(DEFAULT, name="`job.transaction()`"), OURS.command, {"BENCH_TRANSACTION": "1"}
)
AUTOCOMMIT_PROCRASTINATE = Contender(
    PROCRASTINATE,
    f"procrastinate --app {{app}}.app --log-level warning worker --concurrency {SLOTS}",
    {"BENCH_AUTOCOMMIT": "1"},
)
BACKLOG_PEERS = [_celery("--prefetch-multiplier 128"), _dramatiq(128), AUTOCOMMIT_PROCRASTINATE]
MIXED_PEERS = [
    _celery("--prefetch-multiplier 1"),
    _celery("--disable-prefetch"),
    _dramatiq(SLOTS),
    AUTOCOMMIT_PROCRASTINATE,
]


@dataclass(frozen=True)
class Case:
    """A load, and the workers that get it in turn."""

    name: str
    label: str
    peers: list[Contender]
    figure: Callable[[RemoteWorkers, float], float]
    delays: Delays
    seconds: float
    variants: tuple[Contender, ...] = ()
    """Other settings of pgq_sql, which are compared with `OURS`."""

    @property
    def is_wait(self) -> bool:
        """True if the values are milliseconds, and not rates."""
        return self.figure is mixed_wait

    @property
    def rows(self) -> list[Row]:
        """The comparisons with our child processes, each other library and each variant."""
        names = [variant.library.name for variant in self.variants]
        return [
            *(Row(self.label, DEFAULT.name, other.name) for other in (CHILDREN, *PEERS)),
            *(Row(name, name, DEFAULT.name) for name in names),
        ]


BACKLOG = Case(
    "distance-backlog",
    "Backlog",
    [*BACKLOG_PEERS, _celery("--prefetch-multiplier 4")],
    backlog_rate,
    NEAR,
    seconds=4,
    variants=(NO_PREFETCH, TRANSACTION),
)
CASES = [
    BACKLOG,
    Case("distance-80ms", "Backlog, round trips of 80 ms", BACKLOG_PEERS, backlog_rate, FAR, 6),
    Case("distance-mixed", "Mixed jobs: p99 wait", MIXED_PEERS, mixed_wait, NEAR, 15),
]


def measure(case: Case, server: Server, scale: float) -> Round:
    """Return the best value of each library that can run on this machine."""
    seconds = max(1, case.seconds * scale)
    peers = [each for each in case.peers if each.library.name in peer_versions()]
    values = defaultdict[str, list[float]](list)
    for contender in shuffled([OURS, IN_CHILDREN, *case.variants, *peers]):
        with ExitStack() as stack:
            workers = RemoteWorkers(stack, server, contender, case.delays)
            values[contender.library.name].append(case.figure(workers, seconds))
    return {name: min(found) if case.is_wait else max(found) for name, found in values.items()}


SCENARIOS = [
    Scenario(
        case.name,
        partial(measure, case),
        case.rows,
        unit="ms" if case.is_wait else "jobs/s",
        lower_is_better=case.is_wait,
        long=True,
    )
    for case in CASES
]
