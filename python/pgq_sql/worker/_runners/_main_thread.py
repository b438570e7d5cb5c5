"""Lets a coroutine in a child process call a synchronous task in the main thread.

Only that thread receives an interruption. Another thread runs the event loop meanwhile, because the
task may need the loop, and because Django and `asyncio.run` reject a thread that runs one.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial
from typing import Any

from .._runtime._failures import log_failure, new_thread
from ._coroutines import in_thread
from ._loops import run_until_done, run_until_first


class _Thread(threading.local):
    request: asyncio.Future[tuple[Callable[[], None], asyncio.Future[None]]] | None = None
    """Receives the next function for this thread, and the future that reports its end."""


_thread = _Thread()


def run_sharing_thread(loop: asyncio.AbstractEventLoop, task: asyncio.Task[Any]) -> object:
    """Like `run_until_done`, but also call the functions of `outside_loop` in this thread."""
    try:
        while not task.done():
            request = _thread.request = loop.create_future()
            run_until_first(loop, task, request)
            _thread.request = None
            if request.done():
                function, done = request.result()
                _call_beside(loop, function)
                if not done.cancelled():
                    done.set_result(None)
        return task.result()
    finally:
        del task  # the traceback of its exception refers to this frame


def outside_loop(function: Callable[[], None], name: str) -> asyncio.Future[None]:
    """Like `in_thread`, but prefer a child's main thread. The function must not raise."""
    request = _thread.request
    if request is None or request.done() or request.get_loop() is not asyncio.get_running_loop():
        return in_thread(function, name)
    done = request.get_loop().create_future()
    request.set_result((function, done))
    return done


def _call_beside(loop: asyncio.AbstractEventLoop, function: Callable[[], None]) -> None:
    returned: Future[None] = Future()
    run = partial(run_until_done, loop, asyncio.wrap_future(returned, loop=loop))
    thread = new_thread(run, "pgq-loop", log_failure)
    thread.start()
    asyncio.set_event_loop(None)  # as in a new thread, the function must not find the running loop
    try:
        function()
    finally:
        returned.set_result(None)
        thread.join()
        asyncio.set_event_loop(loop)
