"""Compares the throughput of CPU-bound handlers in two child processes and in one."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor

from bench.harness.contenders import our_schema
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Server
from pgq_sql import Client, RunningJob, Worker


def compute(_job: RunningJob) -> None:
    """Hold the GIL for a fixed amount of work."""
    sum(n * n for n in range(500_000))


def jobs_per_second(client: Client, processes: int, jobs: int) -> float:
    """Return the rate from the first claim to the last ack, which excludes start-up."""
    client.enqueue_many("bench", [0] * jobs)
    worker = Worker(client, {"bench": compute}, processes=processes)
    with ThreadPoolExecutor(1) as executor:
        running = executor.submit(worker.run, until_idle=True)
        while not (worker.report.claimed or running.done()):
            time.sleep(0.01)
        start = time.monotonic()
        while worker.report.acked < jobs and not running.done():
            time.sleep(0.01)
        seconds = time.monotonic() - start
        return running.result().acked / seconds


def measure(server: Server, scale: float) -> Round:
    """Return the jobs per second with one child process and with two."""
    with server.database(our_schema()) as database, Client(database.dsn) as client:
        return {
            f"processes={n}": jobs_per_second(client, n, n * round(50 * scale))
            for n in shuffled([1, 2])
        }


SCENARIOS = [
    Scenario(
        "processes",
        measure,
        [Row("CPU-bound jobs in 2 processes", "processes=2", "processes=1", 1.7)],
        long=True,
    )
]
