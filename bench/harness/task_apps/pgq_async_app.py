"""Like pgq_app, with a coroutine task in an `AsyncWorker`. The producer is synchronous."""

import asyncio

from bench.harness.task_apps import job
from bench.harness.task_apps.pgq_app import PROCESSES, enqueue, fill, install, task, unfinished
from pgq_sql import AsyncClient
from pgq_sql.tasks import Tasks

__all__ = ["PROCESSES", "enqueue", "fill", "install", "unfinished", "work"]


def work() -> None:
    """Run a worker."""
    tasks = Tasks(AsyncClient(job.URL))
    tasks.task(name=task.name, queue="bench")(job.async_handle)
    asyncio.run(tasks.async_worker(concurrency=job.SLOTS).run())
