"""Runs coroutine handlers in the caller's event loop."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any, Self

from .._handlers._context import StartContext
from .._handlers._invoke import call_async_handler
from ._call import HandlerCall, RunnerEvents


class AsyncRunner:
    """A `Runner` with one task per handler call.

    A task takes its call when it first runs, so the worker can release calls that wait for a
    blocked loop. The `Runner` methods run in the worker's threads, and the rest in the loop.
    """

    _events: RunnerEvents

    def __init__(self, slots: int) -> None:
        self.slots = slots
        self._loop = asyncio.get_running_loop()
        self._context = StartContext()
        self._wanted = 0
        # The tasks that occupy a slot.
        self._tasks: set[asyncio.Task[Any]] = set()
        # The tasks that are running a handler, including abandoned ones.
        self._running: set[asyncio.Task[Any]] = set()

    def start(self, events: RunnerEvents) -> Self:
        """Set the receiver of this runner's events."""
        self._events = events
        return self

    def wake(self, count: int) -> None:
        self._call_in_loop(self._start_tasks, count)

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
        if asyncio.current_task(self._loop) in self._running:
            raise asyncio.CancelledError

    async def wait_closed(self, timeout: float) -> None:
        """Wait up to `timeout` seconds for the remaining tasks."""
        self._wanted = 0
        if tasks := self._tasks | self._running:
            await asyncio.wait(tasks, timeout=timeout)

    def _call_in_loop(self, function: Callable[..., None], *arguments: object) -> None:
        # RuntimeError means that the loop is closed, so there is nothing left to do.
        with suppress(RuntimeError):
            self._loop.call_soon_threadsafe(function, *arguments)

    def _start_tasks(self, count: int = 0) -> None:
        self._wanted += count
        while self._wanted and len(self._tasks) < self.slots:
            self._wanted -= 1
            task = self._loop.create_task(self._run_next(), context=self._context.copy())
            self._tasks.add(task)
            task.add_done_callback(self._free_slot)

    def _free_slot(self, task: asyncio.Task[Any]) -> None:
        self._tasks.discard(task)
        self._start_tasks()

    def _cancel(self, call: HandlerCall) -> None:
        if call.executor is not None and not call.cancelled:
            call.cancelled = True
            call.executor.cancel()

    async def _run_next(self) -> None:
        task = asyncio.current_task()
        if task is None or (call := self._events.start_next()) is None:
            return
        call.executor = task
        self._running.add(task)
        settlements = await call_async_handler(
            call.consumer, call.jobs, lambda: self._events.returned(call), lambda: call.cancelled
        )
        call.executor = None
        self._running.remove(task)
        self._events.finished(call, settlements)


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
