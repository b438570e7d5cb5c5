"""Runs the jobs of one handler call. Every runner and every drain uses these functions.

The caller runs each of them in a new copy of its `StartContext`.
"""

from __future__ import annotations

import asyncio
import inspect
import threading
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import Future
from contextvars import copy_context
from functools import partial
from typing import Any

from ..._db._call_check import call_check
from ...client._waiting import seen_ends
from ...models import Unreadable
from ._children import may_decide_rerun
from ._consumers import AnyConsumer, BatchConsumer
from ._held_job import HeldJob, current_work
from ._jobs import RunningJob, batch_of, waits_of
from ._location import note_task, note_thread
from ._out_of_time import check_client_call
from ._outcome_log import log_failures
from ._settlements import (
    Settlement,
    from_exception,
    from_result,
    from_unreadable,
    is_success,
    released,
)
from ._sync_and_async import run_blocking


def execute(
    consumer: AnyConsumer,
    jobs: Sequence[HeldJob],
    returned: Callable[[], None],
    call: Callable[..., object],
) -> list[Settlement]:
    """Call a synchronous handler, and return one settlement for each job.

    `returned` stops the handler's timeout. `call` receives the handler and its argument, and
    calls the handler. A worker uses it to manage Django's connections, and a drain for savepoints.
    """
    jobs, settlements = _without_unreadable(jobs)
    if jobs:
        try:
            try:
                result = call(*_handler_call(consumer, jobs))
            finally:
                returned()
            if result is not None and inspect.iscoroutine(result):
                result.close()
                raise TypeError("the handler returned a coroutine, which requires an AsyncWorker")
            settlements += from_result(consumer, jobs, result)
        except BaseException as error:
            settlements += from_exception(consumer, jobs, error)
    try:
        return _end_attempts(settlements)
    finally:
        del settlements  # the traceback of a failure that is logged later refers to this frame


async def async_execute(
    consumer: AnyConsumer,
    jobs: Sequence[HeldJob],
    returned: Callable[[], None],
    cancelled: Callable[[], bool],
    call: Callable[..., Awaitable[object]],
) -> list[Settlement]:
    """Like `execute`. The jobs are released if the worker has `cancelled` the coroutine."""
    jobs, settlements = _without_unreadable(jobs)
    if jobs:
        try:
            result = await call(*_handler_call(consumer, jobs), returned=returned)
            settlements += from_result(consumer, jobs, result)
        except BaseException as error:
            if cancelled() and issubclass(type(error), asyncio.CancelledError):
                settlements += released(jobs)
            else:
                settlements += from_exception(consumer, jobs, error)
    try:
        return _end_attempts(settlements)
    finally:
        del settlements  # the traceback of a failure that is logged later refers to this frame


def _end_attempts(settlements: list[Settlement]) -> list[Settlement]:
    """Log the failures and drop the exceptions of steps. Return the settlements."""
    log_failures(settlements)
    for one in settlements:
        if (steps := one.job._state.steps) is not None:
            steps.forget_errors()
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


def _handler_call(
    consumer: AnyConsumer, jobs: Sequence[HeldJob]
) -> tuple[Callable[[object], object], object]:
    """Return the function to call, and its argument, which becomes the `current_work`.

    The function ends only after the steps that the handler has left running. A retry would
    otherwise run them again.
    """
    work = batch_of(jobs) if isinstance(consumer, BatchConsumer) else jobs[0]
    current_work.set(work)
    call_check.set(partial(check_client_call, jobs))
    seen_ends.set(None if isinstance(consumer, BatchConsumer) else jobs[0]._state.ended_jobs)
    run = _run_blocking_handler if isinstance(jobs[0], RunningJob) else _run_async_handler
    return partial(run, consumer, jobs), work


def _run_blocking_handler(consumer: Any, jobs: Sequence[HeldJob], work: object) -> object:
    note_thread(jobs[0])
    error = None
    try:
        result = consumer.handler(work)
    except BaseException as raised:
        error = raised
        raise
    finally:
        for job in jobs:
            job._state.ended = True
            if job._state.steps is not None:
                run_blocking(job._state.steps.finish(job, error, consumer._for_job(job)))
        del error  # its traceback refers to this frame
        run_after_handler(jobs[0])
    if may_decide_rerun(jobs[0]) and is_success(result):
        run_blocking(waits_of(jobs[0]).rerun_for_children())
    return result


async def _run_async_handler(consumer: Any, jobs: Sequence[HeldJob], work: object) -> object:
    note_task(jobs[0])
    error = None
    try:
        result = consumer.handler(work)
        if inspect.isawaitable(result):
            result = await result
    except BaseException as raised:
        error = raised
        raise
    finally:
        may_await = not isinstance(error, GeneratorExit)
        for job in jobs:
            job._state.ended = True
            if job._state.steps is not None and may_await:
                await job._state.steps.finish(job, error, consumer._for_job(job))
        del error
        if jobs[0]._state.after_handler is not None and may_await:
            await _in_new_thread(partial(run_after_handler, jobs[0]))
    if may_decide_rerun(jobs[0]) and is_success(result):
        await waits_of(jobs[0]).rerun_for_children()
    return result


async def _in_new_thread(function: Callable[[], None]) -> None:
    """Run a function without an executor.

    The application may be using all threads of the loop's executor, and no executor accepts work
    after the main thread has ended.
    """

    def run() -> None:
        try:
            function()
        except BaseException as error:
            future.set_exception(error)
        else:
            future.set_result(None)

    future: Future[None] = Future()
    future.set_running_or_notify_cancel()  # a cancellation cannot stop the thread
    threading.Thread(target=copy_context().run, args=[run], name="pgq-after-handler").start()
    await asyncio.wrap_future(future)


def run_after_handler(job: HeldJob) -> None:
    """Call the job's `after_handler` once, if it has one."""
    function, job._state.after_handler = job._state.after_handler, None
    if function is not None:
        function()
