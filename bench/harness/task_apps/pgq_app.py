"""A typed task of pgq_sql, which is bare or has options or a transaction.

The worker has default settings, except for the concurrency of sleeping handlers.
"""

from collections.abc import Callable
from datetime import timedelta
from typing import Any, cast

from bench.harness.task_apps import job
from pgq_sql import Client
from pgq_sql.tasks import Failure, Tasks, current_job

PROCESSES = job.PROCESSES
DAY = timedelta(days=1)
tasks = Tasks(Client(job.URL))


@tasks.task(queue="bench")
def give_up(failure: Failure) -> None:
    """The follow-up task, which never runs."""


def handle_in_transaction(number: int, address: str) -> None:
    """Run the handler in the transaction that acks the job."""
    with current_job().transaction():
        job.handle(number, address)


def handle_document(number: int, document: dict[str, Any]) -> None:
    """Run the handler, with the usual annotation of a JSON object."""
    job.handle(number, cast("str", document))


handler: Callable[[int, Any], object] = job.handle
if job.HAS_TRANSACTION:
    handler = handle_in_transaction
if job.DOCUMENT:
    handler = handle_document
if job.HAS_OPTIONS:
    task = tasks.task(queue="bench", retry_for=DAY, keep_done=DAY, on_failure=give_up)(handler)
else:
    task = tasks.task(queue="bench", timeout=job.TIMEOUT)(handler)


def install() -> None:
    """Do nothing, because the database already has the schema and the queue."""


def enqueue(number: int) -> None:
    """Enqueue one job."""
    task.enqueue(number, job.ARGUMENT)


def fill(jobs: int) -> None:
    """Enqueue a backlog."""
    for first in range(0, jobs, 1000):
        task.enqueue_many(task.prepare(n, job.ARGUMENT) for n in range(jobs)[first : first + 1000])


def unfinished() -> int:
    """Count the unfinished jobs."""
    return job.count("pgq_sql.job")


def work() -> None:
    """Run a worker."""
    (tasks.worker(concurrency=job.SLOTS) if job.SLEEP else tasks.worker()).run()
