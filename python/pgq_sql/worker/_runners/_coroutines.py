"""Runs coroutine handlers in the caller's event loop."""

from __future__ import annotations

import asyncio
import math
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any, Self

from ...errors import InvalidState
from .._job._execute import async_execute
from .._job._location import runs_in_thread
from .._runtime._failures import ended_by, log_error
from .._runtime._timings import Timings
from ._call import HandlerCall, HostHooks, RunnerEvents
from ._context import current_call, reporting_waits

LOOP_CHECK_INTERVAL = 1.0
MAX_LOOP_PAUSE = 5.0
"""Seconds for which the application may stop the loop, such as between two calls that run it."""


class AsyncRunner:
    """A `Runner` with one task per handler call.

    A task takes its call when it first runs, so the worker can release calls that wait for a
    blocked loop. The `Runner` methods run in the worker's threads, and the rest in the loop.
    """

    _events: RunnerEvents

    def __init__(self, slots: int, hooks: HostHooks) -> None:
        self.slots = self._concurrency = slots
        self._hooks = hooks
        self._loop = asyncio.get_running_loop()
        self._stopped_at = math.inf
        self.loop_stopped = False
        """True while the loop is closed, or has not run for `MAX_LOOP_PAUSE`."""
        self._cancelled_at = math.inf
        """The monotonic time at which the worker last cancelled a handler."""
        self._starting: set[object] = set()
        """A marker for each task that has not taken its call yet, as an eager one does at once."""
        # The tasks that occupy a slot.
        self._tasks: set[asyncio.Task[Any]] = set()
        # The tasks that are running a handler, including abandoned ones.
        self._running: dict[asyncio.Task[Any], HandlerCall] = {}

    def start(self, events: RunnerEvents) -> Self:
        """Set the receiver of this runner's events."""
        self._events = events
        self._context = reporting_waits(events.waiting)
        events.watchdog.add(self._check_loop)
        events.watchdog.wake_by(time.monotonic() + LOOP_CHECK_INTERVAL)
        return self

    def grace(self, timings: Timings) -> float:
        # The coroutine of a synchronous task only waits for its thread.
        has_coroutine = not all(runs_in_thread(call.jobs) for call in self._running.copy().values())
        return timings.cancel_timeout if has_coroutine else timings.thread_grace

    def wake(self, count: int) -> None:  # noqa: ARG002
        self._call_in_loop(self._start_tasks)

    def inform_handlers(self) -> None:
        """Do nothing: the handlers share that state with the worker."""

    def cancel(self, call: HandlerCall) -> None:
        self._call_in_loop(self._cancel, call)

    def replace(self, call: HandlerCall) -> bool:
        if (task := call.executor) is None or not call.cancelled:
            return False  # the loop is blocked, so another task could not run either
        self._call_in_loop(self._free_slot, task)
        return True

    def close(self, timeout: float) -> None:
        """Do nothing: the event loop waits for the tasks in `wait_closed`."""

    def interrupt(self) -> None:
        """Cancel the handler that is blocking the loop, if any. Call this in a signal handler."""
        if (task := asyncio.current_task(self._loop)) in self._running:
            # The dispatcher may still send this settlement, which must not use an attempt.
            self._running[task].cancelled = True
            raise asyncio.CancelledError

    async def wait_closed(self, timings: Timings) -> None:
        """Wait for the remaining tasks, as far as the dispatcher has not waited for them."""
        waited = max(time.monotonic() - self._cancelled_at, 0)
        timeout = max(self.grace(timings) - waited, timings.thread_grace)
        if tasks := self._tasks.union(self._running):
            await asyncio.wait(tasks, timeout=timeout)

    def _check_loop(self, now: float) -> float:
        """Fail the running jobs and claim no others while the loop does not run."""
        closed = self._loop.is_closed()
        if self._stopped_at == math.inf and not self._loop.is_running():
            self._stopped_at = now
            self._call_in_loop(self._resume)
        stopped = closed or now - self._stopped_at >= MAX_LOOP_PAUSE
        error = InvalidState(f"the worker's event loop has {'closed' if closed else 'stopped'}")
        if stopped != self.loop_stopped:
            self.loop_stopped = stopped
            if stopped:
                self.slots = 0
                log_error("%s, so its running jobs fail and the worker is unhealthy", error)
                self._events.fail_running(error)
            else:
                self.slots = self._concurrency
                self._events.slot_added()
        if closed and not self._events.watchdog.aborting:
            self._events.watchdog.fail(error)
        return math.inf if closed else now + LOOP_CHECK_INTERVAL

    def _resume(self) -> None:
        self._stopped_at = math.inf

    def _call_in_loop(self, function: Callable[..., None], *arguments: object) -> None:
        # RuntimeError means that the loop is closed, so there is nothing left to do.
        with suppress(RuntimeError):
            self._loop.call_soon_threadsafe(function, *arguments)

    def _start_tasks(self) -> None:
        for _ in range(
            min(self.slots - len(self._tasks), self._events.startable() - len(self._starting))
        ):
            self._starting.add(marker := object())
            task = self._loop.create_task(self._run_next(marker), context=self._context.copy())
            self._tasks.add(task)
            task.add_done_callback(partial(self._task_ended, marker))

    def _task_ended(self, marker: object, task: asyncio.Task[Any]) -> None:
        self._starting.discard(marker)  # the task may have been cancelled before it began
        self._free_slot(task)

    def _free_slot(self, task: asyncio.Task[Any]) -> None:
        self._tasks.discard(task)
        self._start_tasks()

    def _cancel(self, call: HandlerCall) -> None:
        if call.executor is not None and not call.cancelled:
            call.cancelled, self._cancelled_at = True, time.monotonic()
            call.executor.cancel()

    async def _run_next(self, marker: object) -> None:
        self._starting.discard(marker)
        task = asyncio.current_task()
        if task is None or (call := self._events.start_next()) is None:
            return
        call.executor = task
        self._running[task] = call
        current_call.set(call)
        events = self._events
        try:
            try:
                settlements = await async_execute(
                    call.consumer,
                    call.jobs,
                    lambda: events.returned(call),
                    lambda: call.cancelled,
                    self._hooks.call_async,
                )
            finally:
                call.executor = None
                del self._running[task]
            events.finished(call, settlements)
        except GeneratorExit:
            raise  # the loop was closed, and Python is deleting this task
        except BaseException as error:
            events.crashed(call, error)
            events.watchdog.fail(ended_by("a handler's task", error))


def in_thread(function: Callable[[], None], name: str) -> asyncio.Future[None]:
    """Run `function` in a new thread, leaving the loop's small executor to the application."""
    loop = asyncio.get_running_loop()
    done: asyncio.Future[None] = loop.create_future()

    def run() -> None:
        resolve = partial(done.set_result, None)
        try:
            function()
        except BaseException as error:
            resolve = partial(done.set_exception, error)
        with suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(lambda: None if done.done() else resolve())

    threading.Thread(target=run, name=name, daemon=True).start()
    return done
