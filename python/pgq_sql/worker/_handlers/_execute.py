"""Runs the jobs of one handler call. Every runner and every drain uses these functions.

The caller runs each of them in a new copy of its `StartContext`.
"""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Awaitable, Callable, Sequence

from ...models import Unreadable
from .._host import _django
from .._job._held_job import HeldJob, current_work
from .._job._jobs import batch_of
from ._consumers import AnyConsumer, BatchConsumer
from ._outcome_log import log_failures
from ._settlements import Settlement, from_exception, from_result, from_unreadable, released


def execute(
    consumer: AnyConsumer,
    jobs: Sequence[HeldJob],
    returned: Callable[[], None],
    call: Callable[..., object] = _django.call,
) -> list[Settlement]:
    """Call a synchronous handler, and return one settlement for each job.

    `returned` stops the handler's timeout. `call` receives the handler and its argument. A drain
    replaces it, because Django's connections belong to the test. A child replaces it to run a
    coroutine.
    """
    jobs, settlements = _without_unreadable(jobs)
    if jobs:
        try:
            try:
                result = call(consumer.handler, _begin_work(consumer, jobs))
            finally:
                returned()
            if result is not None and inspect.iscoroutine(result):
                result.close()
                raise TypeError("the handler returned a coroutine, which requires an AsyncWorker")
            settlements += from_result(consumer, jobs, result)
        except BaseException as error:
            settlements += from_exception(consumer, jobs, error)
    log_failures(settlements)
    return settlements


async def async_execute(
    consumer: AnyConsumer,
    jobs: Sequence[HeldJob],
    returned: Callable[[], None],
    cancelled: Callable[[], bool],
    call: Callable[..., Awaitable[object]] = _django.call_async,
) -> list[Settlement]:
    """Like `execute`. The jobs are released if the worker has `cancelled` the coroutine."""

    def ended() -> None:
        if jobs[0]._state.steps is not None:
            jobs[0]._state.steps.ended = True
        returned()

    jobs, settlements = _without_unreadable(jobs)
    if jobs:
        try:
            result = await call(consumer.handler, _begin_work(consumer, jobs), returned=ended)
            settlements += from_result(consumer, jobs, result)
        except BaseException as error:
            if cancelled() and issubclass(type(error), asyncio.CancelledError):
                settlements += released(jobs)
            else:
                settlements += from_exception(consumer, jobs, error)
    log_failures(settlements)
    return settlements


def _without_unreadable(jobs: Sequence[HeldJob]) -> tuple[Sequence[HeldJob], list[Settlement]]:
    """Return the jobs that could be decoded, and the settlements of the others."""
    failures = []
    for job in jobs:
        if Unreadable in (type(job.payload), type(job.headers)):
            failures.append(from_unreadable(job))  # noqa: PERF401
    if failures:
        keys = {one.job.key for one in failures}
        jobs = [job for job in jobs if job.key not in keys]
    return jobs, failures


def _begin_work(consumer: AnyConsumer, jobs: Sequence[HeldJob]) -> object:
    """Return the handler's argument, and make it the `current_work`."""
    work = batch_of(jobs) if isinstance(consumer, BatchConsumer) else jobs[0]
    current_work.set(work)
    return work
