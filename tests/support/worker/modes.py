"""Runs one function in each way that an application can run its jobs.

The function must be at module level, so that a child process can import it. It is called with the
job and a JSON value. It may be a coroutine function.

A test that needs a consumer's options, a batch or several queues passes its own handlers to `run`.
Those receive only the job or batch, and are imported while a child process starts.
"""

import asyncio
import inspect
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from importlib import import_module
from pkgutil import resolve_name

from pgq_sql import AsyncClient, AsyncWorker, BatchConsumer, Consumer, Worker, testing

QUEUE = "q"
RUNNERS = ("threads", "loop", "processes", "loop in processes", "drain", "async drain")


def _typed():
    return import_module("support.worker.mode_tasks")


def call(function, work):
    result = function(work)
    return asyncio.run(result) if inspect.iscoroutine(result) else result


async def async_call(function, work):
    result = function(work)
    return await result if inspect.iscoroutine(result) else result


def call_named(job):
    return resolve_name(job.payload["function"])(job, job.payload["value"])


def handler(job):
    return call(call_named, job)


async def async_handler(job):
    return await async_call(call_named, job)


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

    def enqueue(self, client, function, value=None, **options):
        """Add a job that calls the function, and return its id."""
        arguments = {"function": f"{function.__module__}:{function.__name__}", "value": value}
        if not self.typed:
            return client.enqueue(QUEUE, arguments, **options).job_id
        with _typed().tasks.bind(client):
            chosen = _typed().async_task if inspect.iscoroutinefunction(function) else _typed().task
            return chosen.using(**options).enqueue(**arguments).job_id

    def run(self, client, handlers=None, *, reraise=False, **options):
        """Run the ready jobs one at a time. The options are those of a worker.

        `handlers` is a function or consumer for `QUEUE`, or a dictionary of them. By default, the
        jobs must come from `enqueue`. Only a drain uses `reraise`.
        """
        if not self.is_drain:
            with self._worker(client, handlers, options) as (_, run):
                return run(until_idle=True)
        handlers = _typed().tasks if self.typed else self._adapted(handlers)
        if not self.is_async:
            return testing.drain(client, handlers, reraise=reraise)

        async def drain():
            async with AsyncClient(client._database.conninfo) as own:
                return await testing.async_drain(own, handlers, reraise=reraise)

        return asyncio.run(drain())

    @contextmanager
    def running(self, client, handlers=None, **options):
        """Run a worker in a thread, and stop it on exit. The arguments are those of `run`."""
        with (
            self._worker(client, handlers, options) as (worker, run),
            ThreadPoolExecutor(1) as pool,
        ):
            finished = pool.submit(run)
            try:
                yield worker
            except BaseException:
                worker.stop(now=True)
                raise
            else:
                worker.stop()
            finally:
                finished.result(60)

    @contextmanager
    def _worker(self, client, handlers, options):
        """Yield a worker and a synchronous function that runs it."""
        options = dict(options)
        options["processes" if self.in_child else "concurrency"] = options.pop("concurrency", 1)
        if handlers:
            # On a loaded machine, the release of prefetched jobs would change the counts.
            options.setdefault("prefetch", 0)
        assert not (self.typed and handlers), "a typed mode runs only the jobs of `enqueue`"
        if not self.is_async:
            if self.typed:
                with _typed().tasks.bind(client):
                    worker = _typed().tasks.worker(**options)
                    yield worker, worker.run
            else:
                worker = Worker(client, self._adapted(handlers), **options)
                yield worker, worker.run
            return

        async def run(**arguments):
            async with own:
                return await worker.run(**arguments)

        own = AsyncClient(client._database.conninfo)
        with ExitStack() as stack:
            if self.typed:
                stack.enter_context(_typed().tasks.bind(client, own))
                worker = _typed().tasks.async_worker(**options)
            else:
                worker = AsyncWorker(own, self._adapted(handlers), **options)
            yield worker, lambda **arguments: asyncio.run(run(**arguments))

    def _adapted(self, handlers):
        """Return a dictionary of handlers that are coroutine functions only in an async mode."""
        if handlers is None:
            return {QUEUE: async_handler if self.is_async else handler}

        def adapt(one):
            if isinstance(one, Consumer | BatchConsumer):
                return replace(one, handler=adapt(one.handler))
            return partial(async_call if self.is_async else call, one)

        by_queue = handlers if isinstance(handlers, dict) else {QUEUE: handlers}
        return {queue: adapt(one) for queue, one in by_queue.items()}


MODES = [Mode(runner, typed) for runner in RUNNERS for typed in (False, True)]
