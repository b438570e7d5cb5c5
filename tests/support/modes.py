"""Runs one function in each way that an application can run its jobs.

The function must be at module level, so that a child process can import it. It is called with the
job and a JSON value. It may be a coroutine function.
"""

import asyncio
import inspect
from dataclasses import dataclass
from pkgutil import resolve_name
from typing import Any

from pgq_sql import AsyncClient, AsyncWorker, Client, Worker, testing
from pgq_sql.tasks import Tasks, async_current_job, current_job

QUEUE = "q"
RUNNERS = ("threads", "loop", "processes", "loop in processes", "drain", "async drain")

tasks = Tasks(Client())


@tasks.task(queue=QUEUE)
def task(function: str, value: Any) -> Any:
    return resolve_name(function)(current_job(), value)


@tasks.task(queue=QUEUE)
async def async_task(function: str, value: Any) -> Any:
    return await resolve_name(function)(async_current_job(), value)


def handler(job):
    result = resolve_name(job.payload["function"])(job, job.payload["value"])
    return asyncio.run(result) if inspect.iscoroutine(result) else result


async def async_handler(job):
    result = resolve_name(job.payload["function"])(job, job.payload["value"])
    return await result if inspect.iscoroutine(result) else result


@dataclass(frozen=True)
class Mode:
    """One of `RUNNERS`, with either a plain handler or a typed task."""

    runner: str
    typed: bool

    def __str__(self):
        return f"{self.runner.replace(' ', '_')}-{'task' if self.typed else 'handler'}"

    @property
    def is_async(self):
        return self.runner in ("loop", "loop in processes", "async drain")

    @property
    def in_child(self):
        return self.runner.endswith("processes")

    @property
    def is_drain(self):
        return self.runner.endswith("drain")

    def enqueue(self, client, function, value=None):
        """Add a job that calls the function, and return its id."""
        arguments = {"function": f"{function.__module__}:{function.__name__}", "value": value}
        if not self.typed:
            return client.enqueue(QUEUE, arguments).job_id
        with tasks.bind(client):
            chosen = async_task if inspect.iscoroutinefunction(function) else task
            return chosen.enqueue(**arguments).job_id

    def run(self, client, **options):
        """Run the ready jobs one at a time. The options are those of a worker."""
        options = {"processes" if self.in_child else "concurrency": 1, **options}
        if self.is_async:
            return asyncio.run(self._run_async(client._database.conninfo, options))
        if self.is_drain:
            return testing.drain(client, tasks if self.typed else {QUEUE: handler})
        if not self.typed:
            return Worker(client, {QUEUE: handler}, **options).run(until_idle=True)
        with tasks.bind(client):
            return tasks.worker(**options).run(until_idle=True)

    async def _run_async(self, dsn, options):
        handlers = {QUEUE: async_handler}
        async with AsyncClient(dsn) as client:
            if self.is_drain:
                return await testing.async_drain(client, tasks if self.typed else handlers)
            if not self.typed:
                return await AsyncWorker(client, handlers, **options).run(until_idle=True)
            with Client(dsn) as blocking, tasks.bind(blocking, client):
                return await tasks.async_worker(**options).run(until_idle=True)


MODES = [Mode(runner, typed) for runner in RUNNERS for typed in (False, True)]
