"""Compares workers whose jobs take time, on a simulated remote server.

Each case is a scenario that is stored separately. report/page.txt describes the method.
"""

from __future__ import annotations

import heapq
import random
import time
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
    APPS,
    CELERY,
    DRAMATIQ,
    LOOP,
    PROCRASTINATE,
    RECOMMENDED,
    peer_versions,
)
from bench.scenarios.commands import COMMANDS, PEERS

GROUP = "distance"
NEAR, FAR = Delays(3, 1), Delays(3, 80)
SLOTS = 4
SEED = 1
WARM_UP = 2
"""The seconds at the start of each load that do not count."""
SPARE_JOBS = 600
"""More than any worker prefetches, so that each has to fetch jobs until the end."""
URGENT_RATE = 8
MIXED_WORKERS, MIXED_LOAD = 3, 0.5
SLOW_SHARE, SLOW_SECONDS = 0.03, (2, 5)
IDEAL = "Ideal"


def _start_backlog(workers: RemoteWorkers, seconds: float) -> int:
    """Warm up a worker with a backlog that outlasts `seconds`, and return the backlog's size."""
    jobs = round((WARM_UP + seconds) * SLOTS / SLEEP) + SPARE_JOBS
    workers.start(1, jobs)
    time.sleep(WARM_UP)
    return jobs


def slot_use(workers: RemoteWorkers, seconds: float) -> float:
    """Return the percentage of the slots' time that the jobs of a backlog take."""
    _start_backlog(workers, seconds)
    begin = time.monotonic()
    time.sleep(seconds)
    workers.queue.check_processes()
    started = sum(begin <= start < begin + seconds for start in workers.queue.starts)
    return 100 * started * SLEEP / (SLOTS * seconds)


def urgent_wait(workers: RemoteWorkers, seconds: float) -> float:
    """Return the median milliseconds for which jobs with a higher priority wait in a backlog."""
    offsets = _arrivals(random.Random(SEED), URGENT_RATE, seconds)
    return 1000 * median(workers.offer(_start_backlog(workers, seconds), offsets))


def mixed_wait(workers: RemoteWorkers, seconds: float) -> float:
    """Return the 99th percentile of the milliseconds for which mixed jobs wait."""
    jobs = _mixed_jobs(seconds)
    for number, duration in enumerate(jobs.values(), 1):
        workers.queue.extra_sleep[number] = duration - SLEEP
    workers.start(MIXED_WORKERS, backlog=1)
    time.sleep(WARM_UP)  # The first job shows only that one of the workers is ready.
    return _p99(jobs, workers.offer(1, list(jobs)))


def ideal_waits(jobs: dict[float, float], slots: int) -> list[float]:
    """Return the waits if jobs start in order as soon as any slot is free."""
    free_at, waits = [0.0] * slots, []
    for arrival, duration in jobs.items():
        start = max(arrival, free_at[0])
        heapq.heapreplace(free_at, start + duration)
        waits.append(start - arrival)
    return waits


def _ideal_mixed_wait(seconds: float) -> float:
    jobs = _mixed_jobs(seconds)
    return _p99(jobs, ideal_waits(jobs, MIXED_WORKERS * SLOTS))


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
    return Contender(CELERY, f"{COMMANDS[CELERY]} {flags}", variant=flags)


def _dramatiq(prefetch: int) -> Contender:
    variables = {"dramatiq_queue_prefetch": str(prefetch), "dramatiq_worker_timeout": "10"}
    return Contender(DRAMATIQ, f"dramatiq {{app}} --processes 1 --threads {SLOTS}", variables)


OURS = Contender(RECOMMENDED, COMMANDS[RECOMMENDED])
NO_PREFETCH = replace(OURS, command=f"{OURS.command} --prefetch 0")
TRANSACTION = replace(OURS, variables={"BENCH_TRANSACTION": "1"})
URGENT = replace(OURS, variables={"BENCH_URGENT": "1"})
HAND_WRITTEN = Contender(replace(RECOMMENDED, name=LOOP.name), f"{APPS}.transaction_loop {SLOTS}")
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
    """A line of the table. The first contender is ours."""

    name: str
    label: str
    contenders: list[Contender]
    figure: Callable[[RemoteWorkers, float], float] = slot_use
    ideal: Callable[[float], float] | None = lambda _seconds: 100
    delays: Delays = NEAR
    seconds: float = 4

    @property
    def is_wait(self) -> bool:
        """True if the values are milliseconds, and not percentages."""
        return self.figure is not slot_use


CASES = [
    Case(
        "distance-backlog",
        "Backlog: slot use",
        [OURS, *BACKLOG_PEERS, _celery("--prefetch-multiplier 4")],
    ),
    Case("distance-prefetch-0", "With `--prefetch 0`", [NO_PREFETCH]),
    Case(
        "distance-transaction", "With `job.transaction()`", [TRANSACTION, HAND_WRITTEN], ideal=None
    ),
    Case(
        "distance-backlog-80ms",
        "Backlog at 80 ms: slot use",
        [OURS, *BACKLOG_PEERS],
        delays=FAR,
        seconds=6,
    ),
    Case(
        "distance-mixed",
        "Mixed jobs: p99 wait",
        [OURS, *MIXED_PEERS],
        mixed_wait,
        _ideal_mixed_wait,
        seconds=15,
    ),
    Case("distance-urgent", "Urgent jobs: median wait", [URGENT], urgent_wait, ideal=None),
    Case(
        "distance-urgent-80ms", "The same at 80 ms", [URGENT], urgent_wait, ideal=None, delays=FAR
    ),
]


def measure(case: Case, server: Server, scale: float) -> Round:
    """Return the value of each contender that can run on this machine, and the ideal."""
    seconds = max(1, case.seconds * scale)
    found = {IDEAL: case.ideal(seconds)} if case.ideal else {}
    for contender in shuffled(case.contenders):
        if contender.library in PEERS and contender.library.name not in peer_versions():
            continue
        with ExitStack() as stack:
            workers = RemoteWorkers(stack, server, contender, case.delays)
            found[contender.name] = case.figure(workers, seconds)
    return found


SCENARIOS = [
    Scenario(
        case.name,
        partial(measure, case),
        [
            Row(case.label, OURS.name, other.name, 0.9 if other is HAND_WRITTEN else None)
            for other in case.contenders[1:]
        ],
        unit="ms" if case.is_wait else "%",
        lower_is_better=case.is_wait,
        long=True,
    )
    for case in CASES
]
