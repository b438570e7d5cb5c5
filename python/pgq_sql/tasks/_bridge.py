"""Runs a coroutine task for a `Worker`, and a synchronous task for an `AsyncWorker`."""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import closing
from contextvars import Context, copy_context
from datetime import timedelta
from functools import partial

from .._addon_support._django_locale import capture_locale
from .._db import _fork
from ..client._internal import running_loop
from ..errors import InvalidState
from ..worker import Lost, Snooze
from ..worker._internal import (
    _django,
    adopt,
    call_interruptibly,
    continuing_here,
    log_failure,
    new_thread,
    note_loop,
    outside_loop,
    run_until_done,
    uninterrupted,
)

LOST_CHECK_INTERVAL = 0.05

_loops: dict[int, asyncio.AbstractEventLoop] = {}
"""The loop of each process id. Tasks share it, because pools and sessions bind to one loop."""


class _Outcome:
    """Passes a task's result or exception from another thread to the handler.

    A `Future` would keep the exception, whose traceback refers to the frames that hold the future.
    The task's local variables would then stay in memory until a garbage collection.
    """

    def __init__(self) -> None:
        self.result: object = None
        self.error: BaseException | None = None

    def take(self, context: Context) -> object:
        """Return the result, or raise the exception and forget it. The task ran in `context`."""
        if self.error is None:
            return self.result
        restore_locale = capture_locale()
        adopt(context)  # for the log record of the failure
        restore_locale()  # the adopted language and time zone are valid only in the other thread
        try:
            raise self.error
        finally:
            self.error = None


def shared_loop() -> asyncio.AbstractEventLoop:
    """Return the process's loop, and start a new one if it has none that is open."""
    _fork.notice()
    with _fork.lock:
        loop = _loops.get(os.getpid())
        if loop is None or loop.is_closed():
            loop = asyncio.SelectorEventLoop()
            new_thread(partial(_run_loop, loop), "pgq-tasks-loop", log_failure).start()
            _loops[os.getpid()] = loop
        return loop


def _run_loop(loop: asyncio.AbstractEventLoop) -> None:
    with closing(loop):
        run_until_done(loop, loop.create_future())


def run_in_loop(
    awaitable: Awaitable[object], lost: Lost, needs_shared_loop: Callable[[], bool]
) -> object:
    """Return the result of a coroutine, and cancel it if the job is lost.

    In a Django test it runs in a loop of its own, unless it needs the shared one.
    """
    if _django.in_test.get():
        return _run_in_django_test(awaitable, shared_loop() if needs_shared_loop() else None)
    outcome, ended = _Outcome(), threading.Event()
    started: Future[asyncio.Task[None]] = Future()
    activate_locale = capture_locale()

    async def run() -> None:
        try:
            activate_locale()
            with continuing_here(is_task=True):
                outcome.result = await _django.call_async(lambda: awaitable)
        except BaseException as error:  # SystemExit would stop the loop
            ours = lost and isinstance(error, asyncio.CancelledError)
            outcome.error = Snooze(timedelta(0)) if ours else error
        ended.set()

    def cancel() -> None:
        started.result().cancel()

    if (loop := shared_loop()) is running_loop():
        if asyncio.iscoroutine(awaitable):
            awaitable.close()
        raise InvalidState(
            "the task cannot run, because another task blocks the event loop while it waits",
            hint="In a coroutine, await async_result() instead of calling result().",
        )
    note_loop(loop)
    context = copy_context()
    cancelled = False
    # In a child process, this thread must go on to cancel the coroutine and to wait for it.
    with uninterrupted:
        loop.call_soon_threadsafe(
            lambda: started.set_result(loop.create_task(run(), context=context))
        )
        while not ended.wait(LOST_CHECK_INTERVAL):
            if loop.is_closed():
                raise InvalidState("the tasks' event loop has ended")
            if started.done() and started.result().done() and not ended.is_set():
                # The task was cancelled before its first step.
                raise Snooze(timedelta(0)) if lost else asyncio.CancelledError
            if lost and not cancelled:
                cancelled = True
                loop.call_soon_threadsafe(cancel)
    return outcome.take(context)


def _run_in_django_test(
    awaitable: Awaitable[object], loop: asyncio.AbstractEventLoop | None
) -> object:
    """Return the result of a coroutine whose ORM calls run in this thread."""
    from asgiref.sync import SyncToAsync, async_to_sync

    async def awaited() -> object:
        return await awaitable

    if loop is None:
        return async_to_sync(awaited)()
    # async_to_sync uses the loop that sync_to_async has recorded for the calling thread.
    recorded = vars(SyncToAsync.threadlocal)
    previous = {key: recorded.get(key) for key in ("main_event_loop", "main_event_loop_pid")}
    recorded.update(main_event_loop=loop, main_event_loop_pid=os.getpid())
    try:
        return async_to_sync(awaited)()
    finally:
        recorded.update(previous)


async def run_in_thread(function: Callable[[], object]) -> object:
    """Return the result of a function that runs in a new thread, or in a child's main thread."""
    if _django.in_test.get():
        from asgiref.sync import sync_to_async

        return await sync_to_async(function)()
    outcome, activate_locale = _Outcome(), capture_locale()

    def run() -> None:
        try:
            activate_locale()
            with continuing_here(is_task=False):
                outcome.result = call_interruptibly(function)
        except BaseException as error:  # an asyncio future rejects StopIteration
            outcome.error = error
        finally:
            _django.close_connections()

    context = copy_context()
    finished = outside_loop(partial(context.run, run), "pgq-task")
    try:
        await asyncio.shield(finished)
    except asyncio.CancelledError:
        # A cancellation does not stop the thread, so it keeps its slot until it is abandoned.
        await finished
        outcome.error = None  # the cancellation takes its place
        raise
    return outcome.take(context)
