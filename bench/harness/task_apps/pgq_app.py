"""Typed tasks of pgq_sql, with default settings except for the concurrency of sleeping handlers."""

from bench.harness.task_apps import job
from pgq_sql import Client
from pgq_sql.tasks import Tasks

PROCESSES = job.PROCESSES
tasks = Tasks(Client(job.URL))
task = tasks.task(queue="bench")(job.handle)


def install() -> None:
    """Do nothing, because the database is created with the schema."""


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
