"""Run the workers of the scenario `fleet`: `python -m bench.harness.fleet_main LIBRARY N QUEUE...`.

Each of the N workers is a process with eight slots, and serves all queues.
"""

from __future__ import annotations

import asyncio
import multiprocessing
import multiprocessing.connection
import os
import sys
import time
from collections.abc import Callable
from pathlib import Path

from bench.harness.task_apps.times import open_times
from pgq_sql import Client, Job, Worker

SLOTS = 8
JOB_SECONDS = 0.02
URL = os.environ["BENCH_URL"]
STARTS = open_times(Path(os.environ["BENCH_STARTS"]))


def our_worker(queues: list[str]) -> Callable[[], object]:
    """Return a function that runs a worker of pgq_sql."""

    def handle(job: Job) -> None:
        STARTS[job.payload["number"]] = time.monotonic()
        time.sleep(JOB_SECONDS)

    return lambda: Worker(Client(URL), dict.fromkeys(queues, handle), concurrency=SLOTS).run()


def procrastinate_worker(queues: list[str]) -> Callable[[], object]:
    """Return a function that runs a worker of procrastinate."""
    import procrastinate

    connector = procrastinate.PsycopgConnector(
        conninfo=URL, min_size=1, max_size=3, configure=lambda conn: conn.set_autocommit(True)
    )
    app = procrastinate.App(connector=connector)

    async def handle(number: int) -> None:
        STARTS[number] = time.monotonic()
        await asyncio.sleep(JOB_SECONDS)

    app.task(name="handle")(handle)
    return lambda: app.run_worker(queues=queues, concurrency=SLOTS)


def main() -> None:
    """Run the workers until one of them ends."""
    library, count, *queues = sys.argv[1:]
    work = {"pgq_sql": our_worker, "procrastinate": procrastinate_worker}[library](queues)
    fork = multiprocessing.get_context("fork")
    workers = [fork.Process(target=work, daemon=True) for _ in range(int(count))]
    for worker in workers:
        worker.start()
    multiprocessing.connection.wait([worker.sentinel for worker in workers])
    sys.exit("a worker has ended")


if __name__ == "__main__":
    main()
