"""Runs a coroutine task for a `Worker`, and a synchronous task for an `AsyncWorker`."""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import Future, wait
from contextvars import Context, copy_context
from datetime import timedelta
from functools import cache, partial

from .._db import _fork
from ..worker import Lost, Snooze
from ..worker._internal import _django, adopt, in_thread

LOST_CHECK_INTERVAL = 0.05


@cache
def _shared_loop(_pid: int) -> asyncio.AbstractEventLoop:
    """Start the process's loop. Tasks share it, because pools and sessions bind to one loop."""
    loop = asyncio.SelectorEventLoop()
    threading.Thread(target=loop.run_forever, name="pgq-tasks-loop", daemon=True).start()
    return loop


def run_in_loop(awaitable: Awaitable[object], lost: Lost) -> object:
    """Return the result of a coroutine, and cancel it if the job is lost."""
    outcome: Future[object] = Future()
    started: Future[asyncio.Task[None]] = Future()

    async def run() -> None:
        try:
            outcome.set_result(await _django.call_async(lambda: awaitable))
        except BaseException as error:  # SystemExit would stop the loop
            ours = lost and isinstance(error, asyncio.CancelledError)
            outcome.set_exception(Snooze(timedelta(0)) if ours else error)

    with _fork.lock:
        loop = _shared_loop(os.getpid())
    context = copy_context()
    loop.call_soon_threadsafe(lambda: started.set_result(loop.create_task(run(), context=context)))
    while not wait([outcome], LOST_CHECK_INTERVAL).done:
        if lost:
            loop.call_soon_threadsafe(started.result().cancel)
            break
    return _result(outcome, context)


async def run_in_thread(function: Callable[[], object]) -> object:
    """Return the result of a function that runs in a new thread."""
    outcome: Future[object] = Future()

    def run() -> None:
        try:
            outcome.set_result(function())
        except BaseException as error:  # an asyncio future rejects StopIteration
            outcome.set_exception(error)
        finally:
            _django.close_connections()

    context = copy_context()
    finished = in_thread(partial(context.run, run), "pgq-task")
    try:
        await asyncio.shield(finished)
    except asyncio.CancelledError:
        # The thread cannot be interrupted, so it keeps its slot until the worker abandons it.
        await finished
        raise
    return _result(outcome, context)


def _result(outcome: Future[object], context: Context) -> object:
    # Future.result() ignores an exception whose truth value is false.
    if (error := outcome.exception()) is not None:
        adopt(context)  # for the log record of the failure
        raise error
    return outcome.result()
