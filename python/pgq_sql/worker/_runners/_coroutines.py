"""Runs coroutine handlers in the caller's event loop."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, Self

from .._handlers import _django
from .._handlers._consumers import AnyConsumer, BatchConsumer
from .._handlers._settlements import from_exception, from_result, released
from ._call import RunnerEvents, Unit


class AsyncRunner:
    """A `Runner` with one task per handler call.

    A task takes its unit when it first runs, so the worker can release units that wait for a
    blocked loop. The `Runner` methods run in the worker's threads, and the rest in the loop.
    """

    _events: RunnerEvents

    def __init__(self, slots: int, consumers: Mapping[str, AnyConsumer]) -> None:
        self.slots = slots
        self._consumers = consumers
        self._loop = asyncio.get_running_loop()
        self._wanted = 0
        # The tasks that occupy a slot.
        self._tasks: set[asyncio.Task[Any]] = set()
        # These are keyed by id(unit).
        self._running: dict[int, asyncio.Task[Any]] = {}
        self._cancelled: set[int] = set()

    def start(self, events: RunnerEvents) -> Self:
        """Set the receiver of this runner's events."""
        self._events = events
        return self

    def wake(self, count: int) -> None:
        self._call_in_loop(self._start_tasks, count)

    def cancel(self, unit: Unit) -> None:
        self._call_in_loop(self._cancel, unit)

    def replace(self, unit: Unit) -> bool:
        if id(unit) not in self._cancelled:
            return False  # the loop is blocked, so another task could not run either
        self._call_in_loop(self._free_slot, self._running[id(unit)])
        return True

    def close(self, timeout: float) -> None:
        """Do nothing: the event loop waits for the tasks in `wait_closed`."""

    def interrupt(self) -> None:
        """Cancel the handler that is blocking the loop, if any. Call this in a signal handler."""
        if asyncio.current_task(self._loop) in self._running.values():
            raise asyncio.CancelledError

    async def wait_closed(self, timeout: float) -> None:
        """Wait up to `timeout` seconds for the remaining tasks."""
        self._wanted = 0
        if tasks := {*self._tasks, *self._running.values()}:
            await asyncio.wait(tasks, timeout=timeout)

    def _call_in_loop(self, function: Callable[..., None], *arguments: object) -> None:
        # RuntimeError means that the loop is closed, so there is nothing left to do.
        with suppress(RuntimeError):
            self._loop.call_soon_threadsafe(function, *arguments)

    def _start_tasks(self, count: int = 0) -> None:
        self._wanted += count
        while self._wanted and len(self._tasks) < self.slots:
            self._wanted -= 1
            task = self._loop.create_task(self._run_next())
            self._tasks.add(task)
            task.add_done_callback(self._free_slot)

    def _free_slot(self, task: asyncio.Task[Any]) -> None:
        self._tasks.discard(task)
        self._start_tasks()

    def _cancel(self, unit: Unit) -> None:
        if (task := self._running.get(id(unit))) and id(unit) not in self._cancelled:
            self._cancelled.add(id(unit))
            task.cancel()

    async def _run_next(self) -> None:
        task = asyncio.current_task()
        if task is None or (unit := self._events.start_next()) is None:
            return
        self._running[id(unit)] = task
        consumer = self._consumers[unit[0].queue]
        try:
            work = unit if isinstance(consumer, BatchConsumer) else unit[0]
            result = await _django.call_async(
                consumer.handler, work, returned=lambda: self._events.returned(unit)
            )
            settlements = from_result(consumer, unit, result)
        except BaseException as error:
            ours = id(unit) in self._cancelled and issubclass(type(error), asyncio.CancelledError)
            settlements = released(unit) if ours else from_exception(consumer, unit, error)
        del self._running[id(unit)]
        self._cancelled.discard(id(unit))
        self._events.finished(unit, settlements)


def in_thread(function: Callable[[], None], name: str) -> asyncio.Future[None]:
    """Run `function` in a new thread, leaving the loop's small executor to the application."""
    loop = asyncio.get_running_loop()
    done: asyncio.Future[None] = loop.create_future()

    def run() -> None:
        error: BaseException | None = None
        try:
            function()
        except BaseException as raised:
            error = raised
        with suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(resolve, error)

    def resolve(error: BaseException | None) -> None:
        if done.done():
            return
        if error is None:
            done.set_result(None)
        else:
            done.set_exception(error)

    threading.Thread(target=run, name=name, daemon=True).start()
    return done
