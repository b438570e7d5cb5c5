"""Compares typed tasks with procrastinate, Celery, Dramatiq and django-tasks-db.

* `task-enqueue`: one producer for each library; they take turns to enqueue 50 jobs singly.
* `task-worker`: one worker process finishes a backlog of no-op jobs, sized for a few seconds. The
  time runs from the first handler call to the last ack.
* `task-latency`: 16 producers offer 500 jobs/s for 4 s to two workers with 16 slots each, and
  a handler sleeps for 20 ms. Latency runs from the intended time of the enqueue to the start of the
  handler. CPU time includes the producers, the workers and PostgreSQL or Redis. The producers pause
  while 300 jobs wait, so an overloaded library achieves a lower rate, and its latency would keep
  growing in a longer run.

In the first two, pgq_sql runs twice: with a bare task, and with a task that has its own options.
Celery and Dramatiq run twice: with Redis's defaults, and with Redis syncing each write.
bench/README.md lists each library's settings, which its module in harness/task_apps applies.
"""

from __future__ import annotations

import time
from collections import defaultdict
from contextlib import ExitStack
from statistics import quantiles

from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Server
from bench.harness.task_queues import (
    DEFAULT,
    PEERS,
    TASK_OPTIONS,
    TaskLibrary,
    TaskQueue,
    available,
    send,
)

SLICE = 50
SLICES = 20
RATE = 500
"""Jobs per second. Twice as many would saturate two CPUs, and so measure the machine."""
SECONDS = 4
SLEEP = 0.02
WARM_UP = 200
"""Jobs that precede the offered load, while workers start and connections are opened."""
GRACE = 0.05
"""Seconds after the last job's intended time in which a late producer still enqueues."""
OFFERED = f"{RATE:,} tasks/s offered"


def enqueue(server: Server, scale: float) -> Round:
    """Return the jobs per second of producers that take turns to enqueue single jobs."""
    slices = max(1, round(SLICES * scale))
    seconds = defaultdict[str, float](float)
    with ExitStack() as stack:
        queues = [
            TaskQueue(stack, server, library, SLICE) for library in (*available(), TASK_OPTIONS)
        ]
        for queue in queues:
            queue.ask("install")
            queue.ask("enqueue", SLICE)
        for _ in range(slices):
            for queue in shuffled(queues):
                seconds[queue.library.name] += queue.ask("enqueue", SLICE)
        for queue in queues:
            if (found := queue.ask("unfinished")) != (sent := SLICE * (slices + 1)):
                raise RuntimeError(f"{queue.library.name} stored {found:.0f} of {sent} jobs")
    return {name: SLICE * slices / each for name, each in seconds.items()}


def drain(server: Server, scale: float) -> Round:
    """Return the no-op jobs per second of one worker process of each library."""
    return {
        each.name: _drain(server, each, scale) for each in shuffled([*available(), TASK_OPTIONS])
    }


def _drain(server: Server, library: TaskLibrary, scale: float) -> float:
    jobs = max(1, round(library.backlog * scale))
    with ExitStack() as stack:
        queue = TaskQueue(stack, server, library, jobs)
        worker = queue.start()
        queue.ask("install")
        queue.ask("fill", jobs)
        queue.analyze()
        send(worker, "work")
        queue.wait_until_finished(jobs)
        return jobs / (time.monotonic() - min(queue.starts))


def latency(server: Server, scale: float) -> Round:
    """Return each library's latency, achieved rate and CPU time under a steady offered load."""
    return {
        f"{library.name}, {figure}": value
        for library in shuffled(available())
        for figure, value in _latency(server, library, scale).items()
    }


def _latency(server: Server, library: TaskLibrary, scale: float) -> Round:
    offered = max(WARM_UP, round(RATE * SECONDS * scale))
    with ExitStack() as stack:
        queue = TaskQueue(stack, server, library, WARM_UP + offered, SLEEP, workers=2)
        workers = queue.start()
        queue.ask("install")
        queue.ask("fork_producers")
        send(workers, "work")
        queue.ask("offer", 0, 1, 0, RATE, "Infinity")
        queue.wait_until_finished(1)
        queue.ask("offer", 1, WARM_UP, time.monotonic(), RATE / 2, "Infinity")
        queue.wait_until_finished(WARM_UP)

        cpu = queue.cpu_seconds()
        begin = time.monotonic() + 0.01
        zero, end = begin - WARM_UP / RATE, begin + offered / RATE + GRACE
        stop = int(queue.ask("offer", WARM_UP, WARM_UP + offered, zero, RATE, end))
        queue.wait_until_finished(stop)
        cpu = queue.cpu_seconds() - cpu
    numbers = range(WARM_UP, stop)
    delays = [1000 * (queue.starts[n] - zero - n / RATE) for n in numbers]
    # The first tenth is left out, because idle workers may have lengthened their polling interval.
    percentiles = quantiles(delays[len(delays) // 10 :], n=100, method="inclusive")
    return {
        "p50": percentiles[49],
        "p99": percentiles[98],
        "rate": len(numbers) / (max(queue.starts) - begin),
        "CPU": 1000 * cpu / len(numbers),
    }


def _rows(work: str) -> list[Row]:
    variants = {work: DEFAULT, f"{work}, task options": TASK_OPTIONS}
    return [Row(label, ours.name, peer.name) for label, ours in variants.items() for peer in PEERS]


SCENARIOS = [
    Scenario("task-enqueue", enqueue, _rows("enqueue of a task")),
    Scenario("task-worker", drain, _rows("no-op tasks")),
    Scenario(
        "task-latency",
        latency,
        [
            Row(
                f"{OFFERED}: {work}",
                f"{DEFAULT.name}, {figure}",
                f"{peer.name}, {figure}",
                unit=unit,
                lower_is_better=figure != "rate",
            )
            for figure, work, unit in (
                ("rate", "achieved rate", "jobs/s"),
                ("p50", "latency p50", "ms"),
                ("p99", "latency p99", "ms"),
                ("CPU", "CPU time per job", "ms"),
            )
            for peer in PEERS
        ],
    ),
]
