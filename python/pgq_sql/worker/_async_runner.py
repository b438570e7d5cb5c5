"""Runs coroutine handlers in the caller's event loop."""

from __future__ import annotations

import asyncio
import inspect
import sys
import threading
from collections import deque
from collections.abc import Callable, Coroutine, Iterable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Self

from ._consumers import AnyConsumer, BatchConsumer
from ._runner import RunnerEvents, Unit
from ._settlements import Settlement, from_exception, from_result, released

CANCEL_TIMEOUT = 5.0
"""Seconds that a stopping worker waits for cancelled handlers."""


class AsyncRunner:
    """Runs at most `size` handler tasks at a time, started in submission order.

    The `Runner` methods are called from the worker's threads. The rest runs in the event loop.
    """

    _events: RunnerEvents

    def __init__(self, size: int, consumers: Mapping[str, AnyConsumer]) -> None:
        self._size = size
        self._consumers = consumers
        self._loop = asyncio.get_running_loop()
        self._pending: deque[Unit] = deque()
        self._running: dict[tuple[int, int], asyncio.Task[list[Settlement]]] = {}
        self._cancelled: set[tuple[int, int]] = set()
        self._finished_units: list[Unit] = []
        self._finished_settlements: list[Settlement] = []

    def start(self, events: RunnerEvents) -> Self:
        """Set the receiver of this runner's events."""
        self._events = events
        return self

    def submit(self, units: Iterable[Unit]) -> None:
        self._pending.extend(units)
        self._call_in_loop(self._start_tasks)

    def take_pending(self) -> list[Unit]:
        units: list[Unit] = []
        while self._pending:
            try:
                units.append(self._pending.popleft())
            except IndexError:  # the event loop took the last one
                break
        return units

    def cancel(self, unit: Unit) -> None:
        """Cancel the unit's task if it is running."""
        self._call_in_loop(self._cancel, unit[0].key)

    def _call_in_loop(self, function: Callable[..., None], *arguments: object) -> None:
        # RuntimeError means that the loop is closed, so there is nothing left to do.
        with suppress(RuntimeError):
            self._loop.call_soon_threadsafe(function, *arguments)

    def close(self, timeout: float) -> None:
        """Do nothing: the event loop waits for the tasks in `wait_closed`."""

    async def wait_closed(self) -> None:
        """Wait up to `CANCEL_TIMEOUT` for the remaining tasks."""
        if self._running:
            await asyncio.wait(self._running.values(), timeout=CANCEL_TIMEOUT)

    def _start_tasks(self) -> None:
        while self._pending and len(self._running) < self._size:
            try:
                unit = self._pending.popleft()
            except IndexError:  # take_pending took the last one
                return
            task = self._create_task(self._run_handler(unit))
            self._running[unit[0].key] = task
            task.add_done_callback(partial(self._on_task_done, unit))

    def _create_task(
        self, work: Coroutine[Any, Any, list[Settlement]]
    ) -> asyncio.Task[list[Settlement]]:
        if sys.version_info >= (3, 12) and self._loop.get_task_factory() is None:
            # With an eager start, a handler that never suspends needs no extra loop iteration.
            return asyncio.Task(work, loop=self._loop, eager_start=True)
        return self._loop.create_task(work)

    def _on_task_done(self, unit: Unit, task: asyncio.Task[list[Settlement]]) -> None:
        key = unit[0].key
        del self._running[key]
        self._cancelled.discard(key)
        if not self._finished_units:
            # Report once per loop iteration: a report costs more than a trivial handler.
            self._loop.call_soon(self._report_finished)
        self._finished_units.append(unit)
        # _run_handler catches cancellation, so a cancelled task never started its handler.
        self._finished_settlements += released(unit) if task.cancelled() else task.result()
        self._start_tasks()

    def _report_finished(self) -> None:
        units, settlements = self._finished_units, self._finished_settlements
        self._finished_units, self._finished_settlements = [], []
        self._events.finished(units, settlements)

    def _cancel(self, key: tuple[int, int]) -> None:
        if task := self._running.get(key):
            self._cancelled.add(key)
            task.cancel()

    async def _run_handler(self, unit: Unit) -> list[Settlement]:
        if any(job.lost.is_set() for job in unit):
            # A lease was lost before the handler started; another worker may have the job.
            return released(unit)
        consumer = self._consumers[unit[0].queue]
        self._events.started(unit)
        try:
            result = consumer.handler(unit if isinstance(consumer, BatchConsumer) else unit[0])
            if inspect.isawaitable(result):
                result = await result
            return from_result(consumer, unit, result)
        except asyncio.CancelledError as error:
            if unit[0].key in self._cancelled:
                return released(unit)
            return from_exception(consumer, unit, error)
        except BaseException as error:
            return from_exception(consumer, unit, error)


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
