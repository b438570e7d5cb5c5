"""Compares CPU time and latency at the rates of an ordinary application, without a backlog.

One producer enqueues typed tasks at random times, the same for all contenders. Each worker has 16
slots, and a handler sleeps for 5 ms. CPU time includes the producer, the workers and PostgreSQL or
Redis, which syncs each write. Latency runs from the intended time of the enqueue to the start of
the handler. `steady` has one worker, and `steady-8` has eight. The loop is that of loop_app.py.
"""

from __future__ import annotations

import random
import time
from contextlib import ExitStack
from functools import partial
from statistics import median

from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Server
from bench.harness.task_queues import (
    LOOP,
    OURS,
    OURS_ASYNC,
    TaskLibrary,
    TaskQueue,
    available,
    send,
)

SECONDS = {5: 10, 50: 3, 200: 2}
"""The duration of each rate, in jobs per second."""
SLEEP = 0.005
WARM_UP = 100
FIRST_MEASURED = 1 + WARM_UP
WARM_UP_SECONDS = 6
"""This includes a worker's first sweep. The next follows a minute later, after the measurement."""
FIGURES = {"CPU": "CPU time per job", "p50": "latency p50"}
PEERS = ("procrastinate", "synced Dramatiq")


def libraries() -> list[TaskLibrary]:
    """Return the contenders that can run on this machine."""
    return [OURS, OURS_ASYNC, LOOP, *(one for one in available() if one.name in PEERS)]


def measure(workers: int, rates: list[int], server: Server, scale: float) -> Round:
    """Return each contender's CPU time per job and median latency at each rate."""
    offsets = {
        rate: random_times(max(2, round(rate * seconds * scale)), seconds * scale)
        for rate, seconds in SECONDS.items()
        if rate in rates
    }
    return {
        f"{library.name}, {figure}": value
        for library in shuffled(libraries())
        for figure, value in figures(
            server, library, workers, offsets, WARM_UP_SECONDS * scale
        ).items()
    }


def random_times(jobs: int, seconds: float) -> list[float]:
    """Return the times at which jobs arrive independently within a period."""
    return sorted(random.uniform(0, seconds) for _ in range(jobs))


def figures(
    server: Server,
    library: TaskLibrary,
    workers: int,
    offsets: dict[int, list[float]],
    warm_up: float,
) -> Round:
    """Offer jobs at these times after the start of each rate, and return the figures."""
    found: Round = {}
    with ExitStack() as stack:
        queue = start(stack, server, library, workers, sum(map(len, offsets.values())), warm_up)
        first = FIRST_MEASURED
        for rate, times in offsets.items():
            found |= figures_at(rate, queue, first, times)
            first += len(times)
    return found


def start(
    stack: ExitStack, server: Server, library: TaskLibrary, workers: int, jobs: int, warm_up: float
) -> TaskQueue:
    """Start a library's workers and warm them up. `jobs` is the number of jobs to be measured."""
    queue = TaskQueue(stack, server, library, FIRST_MEASURED + jobs, SLEEP, workers)
    process = queue.start()
    queue.ask("install")
    send(process, "work")
    offer(queue, 0, [0])
    offer(queue, 1, random_times(WARM_UP, warm_up))
    return queue


def figures_at(rate: int, queue: TaskQueue, first: int, offsets: list[float]) -> Round:
    """Run jobs with numbers from `first`, and return their CPU time and median latency."""
    cpu = queue.cpu_seconds()
    delays = offer(queue, first, offsets)
    return {
        f"CPU at {rate}": 1000 * (queue.cpu_seconds() - cpu) / len(offsets),
        f"p50 at {rate}": 1000 * median(delays),
    }


def offer(queue: TaskQueue, first: int, offsets: list[float]) -> list[float]:
    """Run jobs with numbers from `first`, and return their latencies."""
    begin = time.monotonic() + 0.01
    times = [begin + offset for offset in offsets]
    queue.wait_until_finished(int(queue.ask("offer_at", first, *times)))
    return [queue.starts[number] - due for number, due in enumerate(times, first)]


def _target(figure: str, rate: int, other: str) -> float | None:
    if other == LOOP.name:
        return 1.5 if figure == "p50" or rate <= 50 else None
    return 1.0 if (figure, other) == ("CPU", "procrastinate") else None


def rows(rates: list[int]) -> list[Row]:
    """Return the comparisons of both workers with the other contenders."""
    return [
        Row(
            f"{worker}, {rate} jobs/s: {work}",
            f"{ours.name}, {figure} at {rate}",
            f"{other}, {figure} at {rate}",
            _target(figure, rate, other),
        )
        for worker, ours in (("Worker", OURS), ("AsyncWorker", OURS_ASYNC))
        for figure, work in FIGURES.items()
        for rate in rates
        for other in (LOOP.name, *PEERS)
    ]


SCENARIOS = [
    Scenario(
        name,
        partial(measure, workers, rates),
        rows(rates),
        unit="ms",
        lower_is_better=True,
        long=True,
    )
    for name, workers, rates in (("steady", 1, [50, 200]), ("steady-8", 8, [5, 50, 200]))
]
