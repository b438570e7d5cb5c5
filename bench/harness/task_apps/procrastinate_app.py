"""procrastinate with a synchronous producer."""

from functools import cache
from typing import Any

import procrastinate
import psycopg

from bench.harness.task_apps import job

PROCESSES = job.PROCESSES
CONCURRENCY = job.SLOTS if job.SLEEP else 8
app = procrastinate.App(
    connector=procrastinate.PsycopgConnector(
        conninfo=job.URL,
        min_size=4,
        max_size=CONCURRENCY,
        # The listener fails if the pool's `kwargs` set autocommit.
        configure=(lambda conn: conn.set_autocommit(True)) if job.AUTOCOMMIT else None,
    )
)
# An async task saves a thread switch, but must not block.
task = app.task(name="handle")(job.handle if job.ORDERS_URL else job.async_handle)


@cache
def _deferrer() -> Any:
    app.open()
    return task.configure()


def install() -> None:
    """Create the tables."""
    with psycopg.connect(job.URL) as conn:
        conn.execute(app.schema_manager.get_schema())


def enqueue(number: int) -> None:
    """Enqueue one job."""
    _deferrer().defer(number=number, address=job.ARGUMENT)


def fill(jobs: int) -> None:
    """Enqueue a backlog."""
    _deferrer().batch_defer(*({"number": n, "address": job.ARGUMENT} for n in range(jobs)))


def unfinished() -> int:
    """Count the unfinished jobs."""
    return job.count("procrastinate_jobs where status <> 'succeeded'")


def work() -> None:
    """Run a worker. It keeps done jobs, because deleting them is no faster."""
    app.run_worker(concurrency=CONCURRENCY)
