"""A typed task of pgq_sql, which is bare or has the recommended options.

The worker has default settings, except for the concurrency of sleeping handlers.
"""

from datetime import timedelta

import psycopg

from bench.harness.task_apps import job
from pgq_sql import Client
from pgq_sql.tasks import Failure, Tasks

PROCESSES = job.PROCESSES
DAY = timedelta(days=1)
IDLE_QUEUES = [f"idle{n}" for n in range(1, job.QUEUES)]
tasks = Tasks(Client(job.URL))


@tasks.task(queue="bench")
def give_up(failure: Failure) -> None:
    """The follow-up task, which never runs."""


if job.HAS_OPTIONS:
    task = tasks.task(queue="bench", retry_for=DAY, keep_done=DAY, on_failure=give_up)(job.handle)
else:
    task = tasks.task(queue="bench")(job.handle)
# A worker serves the queue of each task.
for queue in IDLE_QUEUES:
    tasks.task(name=queue, queue=queue)(job.handle)


def install() -> None:
    """Create the idle queues. The database already has the schema and the queue `bench`."""
    with psycopg.connect(job.URL, autocommit=True) as conn:
        for name in IDLE_QUEUES:
            conn.execute("select pgq_sql.create_queue(%s)", [name])


def enqueue(number: int) -> None:
    """Enqueue one job."""
    task.enqueue(number, job.ADDRESS)


def fill(jobs: int) -> None:
    """Enqueue a backlog."""
    for first in range(0, jobs, 1000):
        task.enqueue_many(task.prepare(n, job.ADDRESS) for n in range(jobs)[first : first + 1000])


def unfinished() -> int:
    """Count the unfinished jobs."""
    return job.count("pgq_sql.job")


def work() -> None:
    """Run a worker."""
    (tasks.worker(concurrency=job.SLOTS) if job.SLEEP else tasks.worker()).run()
