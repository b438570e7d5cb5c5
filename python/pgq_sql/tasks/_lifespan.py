"""Runs the lifespan of a `Tasks` object while a worker, a child process or a drain uses it.

The users in one process share a run. An async lifespan has one run for each event loop in which
tasks run, because its resources may be bound to that loop.
"""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from contextlib import AbstractAsyncContextManager, AbstractContextManager, ExitStack
from contextvars import ContextVar, copy_context
from typing import Any, TypeAlias

from .._addon_support._django_locale import capture_locale
from ..errors import InvalidState
from ..worker._internal import _django, log_failure, new_thread
from ..worker._job._error_text import with_causes
from ._bridge import shared_loop
from ._definition import signature

Loop: TypeAlias = asyncio.AbstractEventLoop | None
"""The event loop of an `AsyncWorker`, or None for a `Worker`."""

SIGNAL_CHECK_INTERVAL = 0.25

worker_loop: ContextVar[Loop] = ContextVar("pgq_sql.tasks.loop", default=None)

_runs: list[_Run] = []
_lock = threading.RLock()


def value_of(owner: object) -> Any:
    """Return the value of the owner's lifespan, from the run of the calling task's worker."""
    runs = [run for run in _runs.copy() if run.owner is owner and run.started.done()]
    if not runs:
        raise InvalidState(
            "the lifespan is not running", hint="Run the task with a worker or drain()."
        )
    # A thread that a task starts does not inherit `worker_loop`.
    run = next((run for run in reversed(runs) if run.serves(worker_loop.get())), runs[-1])
    if run.failure:
        raise InvalidState("the lifespan has failed") from run.failure
    return run.value


def is_async(owner: object) -> bool:
    """Return whether the owner has a running async lifespan."""
    return any(run.owner is owner and run.is_async for run in _runs.copy())


class Use:
    """A sync and async context manager within which the lifespan runs.

    A failure at start-up is raised. `fail` receives every failure as it happens. Without `fail`, a
    later failure is raised at the end of the block.
    """

    def __init__(
        self, owner: object, lifespan: Callable[..., Any], fail: Callable[[Exception], None] | None
    ) -> None:
        self._owner, self._lifespan, self.fail = owner, lifespan, fail

    def __enter__(self) -> None:
        try:
            _wait(self._join(None).started)
            self._raise_failure()
        except BaseException:
            self._leave()
            raise

    def __exit__(self, *_: object) -> None:
        if self._leave():
            _wait(self._run.ended)
        if not self.fail:
            self._raise_failure()

    async def __aenter__(self) -> None:
        try:
            await asyncio.wrap_future(self._join(asyncio.get_running_loop()).started)
            self._raise_failure()
        except BaseException:
            self._leave()
            raise

    async def __aexit__(self, *_: object) -> None:
        if self._leave():
            await asyncio.wrap_future(self._run.ended)
        if not self.fail:
            self._raise_failure()

    def _join(self, loop: Loop) -> _Run:
        self._run = new = _Run(self._owner, loop)
        with _lock:
            for run in _runs:
                if run.owner is self._owner and run.serves(loop) and not run.failure:
                    self._run = run
                    run.users.append(self)
                    return run
            new.users.append(self)
            _runs.append(new)
            new.create(self._lifespan)
        new.start()
        return new

    def _leave(self) -> bool:
        """End the run if this was its last user, and return whether it was."""
        with _lock:
            run = self._run
            if run not in _runs or self not in run.users:
                return False
            if len(run.users) > 1:
                run.users.remove(self)
                return False
            _runs.remove(run)
        run.stop()
        return True

    def _raise_failure(self) -> None:
        if self._run.failure:
            raise self._run.failure


class _Run:
    """One run of a lifespan, which starts and ends in the same context and asyncio task.

    An exception of the worker does not enter the lifespan, so the code after its `yield` runs.
    """

    def __init__(self, owner: object, loop: Loop) -> None:
        self.owner, self._loop, self._pid = owner, loop, os.getpid()
        self.users: list[Use] = []
        self.value: object = None
        self.is_async = False
        self.failure: InvalidState | None = None
        self.started, self._stopped, self.ended = _event(), _event(), _event()
        self._context, self._stack = copy_context(), ExitStack()
        self._activate_locale = capture_locale()
        self._holder: Future[None] | None = None

    def serves(self, loop: Loop) -> bool:
        return self._pid == os.getpid() and (loop is self._loop or not self.is_async)

    def create(self, lifespan: Callable[..., Any]) -> None:
        try:
            self._manager: Any = lifespan(self.owner) if _takes_argument(lifespan) else lifespan()
        except Exception as error:
            self._end(error)
            return
        self.is_async = isinstance(self._manager, AbstractAsyncContextManager)
        if not self.is_async and not isinstance(self._manager, AbstractContextManager):
            kind = type(self._manager).__name__
            self._end(TypeError(f"lifespan must return a context manager, not {kind}"))

    def start(self) -> None:
        if self.failure:
            return
        if self.is_async:
            loop = self._loop or shared_loop()
            self._holder = asyncio.run_coroutine_threadsafe(self._async_hold(), loop)
        elif self._loop:
            new_thread(self._hold, "pgq-lifespan", log_failure).start()
        else:
            self._enter()

    def stop(self) -> None:
        self._stopped.set_result(None)
        if self._holder and not self.started.done():
            self._holder.cancel()
        elif not self.is_async and not self._loop:
            self._exit()

    def _enter(self) -> None:
        try:
            self._context.run(self._activate_locale)
            self.value = self._context.run(self._stack.enter_context, self._manager)
        except BaseException as error:
            self._end(error)
            if isinstance(error, KeyboardInterrupt):
                raise
        else:
            self.started.set_result(None)

    def _exit(self) -> None:
        try:
            self._context.run(self._stack.close)
        except BaseException as error:
            self._end(error)
            if isinstance(error, KeyboardInterrupt):
                raise
        else:
            self._end(None)

    def _hold(self) -> None:
        self._enter()
        self._stopped.result()
        self._exit()
        _django.close_connections()

    async def _async_hold(self) -> None:
        async def hold() -> None:
            async with self._manager as self.value:
                self.started.set_result(None)
                await asyncio.wrap_future(self._stopped)

        try:
            self._activate_locale()
            await _django.call_async(hold)
        except GeneratorExit:
            raise  # the loop was closed, and Python is deleting this task
        except BaseException as error:  # SystemExit would stop the loop
            abandoned = self._stopped.done() and not self.started.done()
            self._end(None if abandoned else error)
        else:
            self._end(None if self._stopped.done() else asyncio.CancelledError())

    def _end(self, error: BaseException | None) -> None:
        if self.ended.done():
            return
        if error is not None:
            stage = "at shutdown" if self._stopped.done() else "while the worker ran"
            stage = stage if self.started.done() else "at start-up"
            cause = f"{type(error).__name__}: {error}".partition("\n")[0].removesuffix(": ")
            self.failure = InvalidState(f"the lifespan failed {stage}: {with_causes(cause, error)}")
            self.failure.__cause__ = error
            for user in self.users.copy():
                if user.fail:
                    user.fail(self.failure)
        if not self.started.done():
            self.started.set_result(None)
        self.ended.set_result(None)


def _takes_argument(lifespan: Callable[..., object]) -> bool:
    try:
        signature(lifespan).bind()
    except TypeError:
        return True
    except ValueError:  # a built-in without a signature
        pass
    return False


def _event() -> Future[None]:
    """Return a future that a cancelled waiter does not cancel."""
    future: Future[None] = Future()
    future.set_running_or_notify_cancel()
    return future


def _wait(event: Future[None]) -> None:
    # A signal does not always interrupt a wait.
    while not wait([event], SIGNAL_CHECK_INTERVAL).done:
        pass
