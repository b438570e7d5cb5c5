"""Offers jobs at the rate of an ordinary application, without a backlog.

One producer enqueues typed tasks at random times. Each worker has 16 slots, and a handler sleeps
for 5 ms. Latency runs from the intended time of the enqueue to the start of the handler.
"""

from __future__ import annotations

import random
import time
from contextlib import ExitStack
from statistics import median

from bench.harness.scenario import Round
from bench.harness.server import Server
from bench.harness.task_queues import (
    TaskLibrary,
    TaskQueue,
    send,
)

SLEEP = 0.005
WARM_UP = 100
FIRST_MEASURED = 1 + WARM_UP
WARM_UP_SECONDS = 6
"""This includes a worker's first sweep. The next follows a minute later, after the measurement."""


def random_times(jobs: int, seconds: float) -> list[float]:
    """Return the times at which jobs arrive independently within a period."""
    return sorted(random.uniform(0, seconds) for _ in range(jobs))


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
