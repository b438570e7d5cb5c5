"""Calls a handler and returns the settlements. Runners and drains call handlers through here.

The caller runs each of these functions in a new copy of its `StartContext`.
"""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Awaitable, Callable, Sequence

from .._host import _django
from .._job._held_job import HeldJob
from ._consumers import AnyConsumer, BatchConsumer
from ._context import current_work
from ._outcome_log import log_failures
from ._settlements import Settlement, from_exception, from_result, released


def call_handler(
    consumer: AnyConsumer,
    jobs: Sequence[HeldJob],
    returned: Callable[[], None],
    call: Callable[..., object] = _django.call,
) -> list[Settlement]:
    """Call a synchronous handler, and call `returned` as soon as it ends.

    `call` receives the handler and its argument. A drain replaces it, because Django's connections
    belong to the test. A child replaces it to run a coroutine.
    """
    try:
        try:
            work = jobs if isinstance(consumer, BatchConsumer) else jobs[0]
            current_work.set(work)
            result = call(consumer.handler, work)
        finally:
            returned()
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("the handler returned a coroutine, which requires an AsyncWorker")
        settlements = from_result(consumer, jobs, result)
        if result is None:
            return settlements
    except BaseException as error:
        settlements = from_exception(consumer, jobs, error)
    log_failures(settlements)
    return settlements


async def call_async_handler(
    consumer: AnyConsumer,
    jobs: Sequence[HeldJob],
    returned: Callable[[], None],
    cancelled: Callable[[], bool],
    call: Callable[..., Awaitable[object]] = _django.call_async,
) -> list[Settlement]:
    """Like `call_handler`. The jobs are released if the worker has `cancelled` the coroutine."""

    def ended() -> None:
        if (steps := jobs[0]._transaction.steps) is not None:
            steps.ended = True
        returned()

    try:
        work = jobs if isinstance(consumer, BatchConsumer) else jobs[0]
        current_work.set(work)
        result = await call(consumer.handler, work, returned=ended)
        settlements = from_result(consumer, jobs, result)
        if result is None:
            return settlements
    except BaseException as error:
        if cancelled() and issubclass(type(error), asyncio.CancelledError):
            return released(jobs)
        settlements = from_exception(consumer, jobs, error)
    log_failures(settlements)
    return settlements
