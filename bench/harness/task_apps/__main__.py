"""Run a producer or the workers of an application: `python -m bench.harness.task_apps MODULE`.

Each line of standard input names a method of `Commands` and its arguments. The answer is a number.
"""

from __future__ import annotations

import json
import multiprocessing
import multiprocessing.connection
import sys
import time
from importlib import import_module
from typing import Protocol, cast

from bench.harness.task_apps.job import STARTS

PRODUCERS = 16
"""Processes that share an offered load, so that one call's duration does not limit the rate."""
MAX_WAITING = 300
"""A producer pauses while the job this many places before its next one has not started."""
FORK = multiprocessing.get_context("fork")


class App(Protocol):
    """A library's module. Importing it opens no connection."""

    PROCESSES: int
    """The number of worker processes."""

    def install(self) -> None:
        """Create the library's tables, and leave no connection open."""

    def enqueue(self, number: int) -> None:
        """Enqueue one job."""

    def fill(self, jobs: int) -> None:
        """Enqueue the jobs from 0 to `jobs` - 1 in the quickest way."""

    def unfinished(self) -> int:
        """Count the jobs that wait, run or have failed."""

    def work(self) -> None:
        """Run one worker until the process is killed."""


APP = cast("App", import_module(f"bench.harness.task_apps.{sys.argv[1]}"))


def offer_share(numbers: range, zero: float, rate: float, end: float) -> int:
    """Enqueue job n at `zero` + n / `rate`, or later, until `end`. Return the next number."""
    for number in numbers:
        time.sleep(max(0, zero + number / rate - time.monotonic()))
        while number >= MAX_WAITING and not STARTS[number - MAX_WAITING] and time.monotonic() < end:
            time.sleep(0.005)
        if time.monotonic() >= end:
            return number
        APP.enqueue(number)
    return numbers.stop


def enqueue_share(numbers: range) -> None:
    """Enqueue jobs without pauses."""
    for number in numbers:
        APP.enqueue(number)


class Commands:
    """What the benchmark can ask of this process."""

    def install(self) -> float:
        """Create the library's tables."""
        APP.install()
        return 0

    def fill(self, jobs: int) -> float:
        """Enqueue a backlog."""
        APP.fill(jobs)
        return jobs

    def unfinished(self) -> float:
        """Count the unfinished jobs."""
        return APP.unfinished()

    def enqueue(self, jobs: int) -> float:
        """Enqueue jobs one at a time, and return the elapsed seconds."""
        start = time.monotonic()
        enqueue_share(range(jobs))
        return time.monotonic() - start

    def fork_producers(self) -> float:
        """Start the processes for `offer`. This process must not have a connection yet."""
        self._pool = FORK.Pool(PRODUCERS)
        return PRODUCERS

    def offer(self, first: int, stop: int, zero: float, rate: float, end: float) -> float:
        """Offer the jobs from `first` to `stop` - 1. Return the number after the last enqueued."""
        shares = [range(first + n, stop, PRODUCERS) for n in range(PRODUCERS)]
        reached = self._pool.starmap(offer_share, [(each, zero, rate, end) for each in shares], 1)
        # Producers that fell behind the others catch up, so that no number is left out.
        stop = max(reached)
        self._pool.map(enqueue_share, [range(number, stop, PRODUCERS) for number in reached], 1)
        return stop

    def enqueue_at(self, number: int, due: float) -> float:
        """Enqueue a job at a monotonic time, or later, and return the time after the call."""
        time.sleep(max(0, due - time.monotonic()))
        APP.enqueue(number)
        return time.monotonic()

    def offer_at(self, first: int, *times: float) -> float:
        """Enqueue a job at each monotonic time, or later. The first has the number `first`."""
        for number, due in enumerate(times, first):
            self.enqueue_at(number, due)
        return first + len(times)

    def work(self) -> float:
        """Run the worker processes, until one of them or the standard input ends."""
        workers = [FORK.Process(target=APP.work) for _ in range(APP.PROCESSES)]
        for worker in workers:
            worker.start()
        multiprocessing.connection.wait([sys.stdin.fileno(), *(w.sentinel for w in workers)])
        for worker in workers:
            worker.kill()
        sys.exit("a worker or the benchmark has ended")


if __name__ == "__main__":
    commands = Commands()
    for line in sys.stdin:
        name, *arguments = line.split()
        print(getattr(commands, name)(*map(json.loads, arguments)), flush=True)
