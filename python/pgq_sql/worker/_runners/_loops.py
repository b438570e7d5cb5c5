"""Keeps an event loop running when application code raises SystemExit in it or stops it.

asyncio stores SystemExit and KeyboardInterrupt in the task that raised them, like any exception,
but also raises them out of the loop. If the loop then runs again, whoever awaits the task receives
the exception. A loop that the application runs cannot be resumed, so its tasks are wrapped instead.
"""

from __future__ import annotations

import asyncio
import signal
import sys
import threading
import traceback
from collections.abc import Callable, Coroutine, Generator, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar

from .._runtime._failures import log_error
from ._context import current_call

T = TypeVar("T")


class _Thread(threading.local):
    resumes_loop = False


_thread = _Thread()


def run_until_done(loop: asyncio.AbstractEventLoop, future: asyncio.Future[T]) -> T:
    """Like `loop.run_until_complete`, but resume the loop each time it ends early."""
    try:
        run_until_first(loop, future)
        return future.result()
    finally:
        del future  # the traceback of its exception refers to this frame


def run_until_first(loop: asyncio.AbstractEventLoop, *futures: asyncio.Future[Any]) -> None:
    """Run the loop until one of the futures is done, and resume it each time it ends early."""
    finished = False

    def stop(_: object) -> None:
        nonlocal finished
        if not finished:  # a second call could stop the next run of the loop
            finished = True
            loop.stop()

    for future in futures:
        future.add_done_callback(stop)
    _thread.resumes_loop = True
    try:
        while not finished:
            try:
                loop.run_forever()
            except (SystemExit, KeyboardInterrupt) as error:
                if _may_be_ctrl_c(error):
                    raise
                ended = [one for one in futures if one.done() and not one.cancelled()]
                if not any(one.exception() is error for one in ended):
                    _log_exit(error)
            else:
                if not finished:
                    log_error("application code stopped the event loop, which the worker resumes")
    finally:
        _thread.resumes_loop = False
        for future in futures:
            future.remove_done_callback(stop)


def run_resuming(runner: asyncio.Runner, coroutine: Coroutine[Any, Any, T]) -> T:
    """Like `runner.run`, with the behaviour of `run_until_done`."""
    loop = runner.get_loop()
    return run_until_done(loop, loop.create_task(coroutine))


def _may_be_ctrl_c(error: BaseException) -> bool:
    if not isinstance(error, KeyboardInterrupt):
        return False
    is_main = threading.current_thread() is threading.main_thread()
    return is_main and signal.getsignal(signal.SIGINT) is signal.default_int_handler


def _log_exit(error: BaseException) -> None:
    name = type(error).__name__
    log_error("an asyncio task or callback raised %s; the worker continues", name, error=error)


class TaskExit(BaseException):
    """Replaces the SystemExit or KeyboardInterrupt of an asyncio task that a handler created."""

    __module__ = "pgq_sql.worker"


class _Contained(Coroutine[Any, Any, Any]):
    """A coroutine that raises `TaskExit` instead of ending the loop.

    An `async def` wrapper would hide the coroutine's state from libraries that inspect it, and
    would leave it unawaited if its task were cancelled before the first step.
    """

    def __init__(self, coroutine: Coroutine[Any, Any, Any]) -> None:
        self._coroutine = coroutine

    def __getattr__(self, name: str) -> Any:
        return getattr(self._coroutine, name)

    def __await__(self) -> Generator[Any, None, Any]:
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        return self._step(self._coroutine.send, value)

    def throw(self, *error: Any) -> Any:
        return self._step(self._coroutine.throw, *error)

    def close(self) -> None:
        self._coroutine.close()

    def _step(self, method: Callable[..., Any], *arguments: object) -> Any:
        try:
            return method(*arguments)
        except (SystemExit, KeyboardInterrupt) as error:
            if _may_be_ctrl_c(error):
                raise
            _log_exit(error)
            raise TaskExit(traceback.format_exception_only(error)[0].strip()) from error


class _TaskFactory:
    def __init__(self, previous: Any) -> None:
        self.previous = previous
        self.users = 0

    def __call__(
        self, loop: asyncio.AbstractEventLoop, coroutine: Any, /, **options: Any
    ) -> asyncio.Task[Any]:
        if current_call.get(None) is not None and asyncio.iscoroutine(coroutine):
            coroutine = _Contained(coroutine)
        if self.previous is None:
            return asyncio.Task(coroutine, loop=loop, **options)
        task: asyncio.Task[Any] = self.previous(loop, coroutine, **options)
        return task


@contextmanager
def containing_exits(loop: asyncio.AbstractEventLoop) -> Iterator[None]:
    """Wrap the tasks that handlers create in this loop, unless `run_until_done` runs it."""
    previous = loop.get_task_factory()
    # AnyIO must be able to recognize an eager task factory, so leave asyncio's own in place.
    if _thread.resumes_loop or getattr(previous, "__module__", None) == "asyncio.tasks":
        yield
        return
    factory = previous if isinstance(previous, _TaskFactory) else _TaskFactory(previous)
    factory.users += 1
    loop.set_task_factory(factory)
    try:
        yield
    finally:
        factory.users -= 1
        if not factory.users and loop.get_task_factory() is factory:
            loop.set_task_factory(factory.previous)


def report_exit() -> None:
    """Report the exception, if any, with which a handler's callback has ended `asyncio.run`.

    Call this on cancellation: `asyncio.run` cancels all tasks while that exception propagates.
    """
    error = sys.exception()
    while error is not None and not isinstance(error, SystemExit | KeyboardInterrupt):
        error = error.__context__
    if error is None:
        return
    handles = (frame.f_locals.get("self") for frame, _ in traceback.walk_tb(error.__traceback__))
    # Handle.get_context() requires Python 3.12.
    contexts = (getattr(one, "_context", {}) for one in handles if isinstance(one, asyncio.Handle))
    if any(current_call in context for context in contexts):
        message = f"a handler's callback ended the event loop with {type(error).__name__}"
        log_error("worker stopped by an error: %s", message, error=error)
        if isinstance(error, SystemExit) and not error.code:
            error.code = 1
