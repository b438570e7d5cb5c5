"""Run the workloads of client_instructions.py under callgrind: `instructions_main.py URI`."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta

from pgq_sql import Client, RunningJob, Worker
from pgq_sql.tasks import Tasks

WORKLOADS = ("task.enqueue()", "Backlog of tasks", "job.transaction()")
"""The counted blocks of `main`, in their order."""
RUNS = (30, 100, 600)
"""The jobs of the warm-up, the short run and the long run."""
SLOWDOWN = 100
"""About how many times slower Python runs under callgrind."""
MARKER = "getloadavg"
"""A C function that only `counted` calls. Callgrind writes and resets its counts at each call."""


@contextmanager
def counted() -> Iterator[None]:
    """Give the instructions of this block a dump of their own."""
    os.getloadavg()
    yield
    os.getloadavg()


def send(number: int, address: str) -> None:
    """Do nothing with the arguments of a typical task."""


def transact(job: RunningJob) -> None:
    """Run one statement in the job's transaction."""
    with job.transaction() as conn:
        conn.execute("select %s", (job.job_id,))


def main(client: Client) -> None:
    """Run each workload with each number of jobs."""
    tasks = Tasks(client)
    task = tasks.task(name="send", queue="tasks")(send)
    client.create_queue("tasks", keep_done=timedelta(0))
    client.create_queue("plain", keep_done=timedelta(0))
    instrument = ["callgrind_control", "--instr=on", str(os.getpid())]
    subprocess.run(instrument, check=True, capture_output=True)
    for jobs in RUNS:
        with counted():
            for number in range(jobs):
                task.enqueue(number, "user@example.com")
        with counted():
            tasks.worker().run(until_idle=True)
        client.enqueue_many("plain", [{}] * jobs)
        with counted():
            Worker(client, {"plain": transact}).run(until_idle=True)


if __name__ == "__main__":
    # A worker sizes its claims by its handlers' rate. With the real clock, it would claim a few
    # jobs at a time, and the cost of the claims would hide that of the jobs.
    monotonic = time.monotonic
    time.monotonic = lambda: monotonic() / SLOWDOWN
    with Client(sys.argv[1]) as opened:
        main(opened)
