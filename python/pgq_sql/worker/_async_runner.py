"""Handlers that are coroutines, in the event loop of the caller."""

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

from ._async_jobs import AsyncBatch as AsyncBatch
from ._async_jobs import AsyncRunningJob as AsyncRunningJob
from ._consumers import AnyConsumer, BatchConsumer
from ._consumers import AsyncHandlers as AsyncHandlers
from ._runner import RunnerEvents, Unit
from ._settlements import Settlement, from_exception, from_result, released

CANCEL_TIMEOUT = 5.0
"""Seconds for cancelled handlers to end, when the worker does."""


class AsyncRunner:
    """At most so many tasks, begun in the order of submission.

    The dispatcher, in a thread of its own, submits and cancels; all else is the loop's.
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
        """Answer to this worker from now on."""
        self._events = events
        return self

    def submit(self, units: Iterable[Unit]) -> None:
        """Run these, in this order, when there is room."""
        self._pending.extend(units)
        self._call_in_loop(self._start_tasks)

    def take_pending(self) -> list[Unit]:
        """Those that have not begun; they will not run."""
        units: list[Unit] = []
        while self._pending:
            try:
                units.append(self._pending.popleft())
            except IndexError:  # the loop was faster
                break
        return units

    def cancel(self, unit: Unit) -> None:
        """Cancel its task."""
        self._call_in_loop(self._cancel, unit[0].key)

    def _call_in_loop(self, function: Callable[..., None], *arguments: object) -> None:
        # A loop that was closed meanwhile runs nothing any more.
        with suppress(RuntimeError):
            self._loop.call_soon_threadsafe(function, *arguments)

    def close(self, timeout: float) -> None:
        """Nothing to do in the dispatcher's thread: see `gone`."""

    async def wait_closed(self) -> None:
        """Until what was cancelled has ended, if it does so soon."""
        if self._running:
            await asyncio.wait(self._running.values(), timeout=CANCEL_TIMEOUT)

    def _start_tasks(self) -> None:
        while self._pending and len(self._running) < self._size:
            try:
                unit = self._pending.popleft()
            except IndexError:  # taken back
                return
            task = self._create_task(self._run_handler(unit))
            self._running[unit[0].key] = task
            task.add_done_callback(partial(self._on_task_done, unit))

    def _create_task(
        self, work: Coroutine[Any, Any, list[Settlement]]
    ) -> asyncio.Task[list[Settlement]]:
        if sys.version_info >= (3, 12) and self._loop.get_task_factory() is None:
            # Begun at once: a handler that waits for nothing then costs no turn of the loop.
            return asyncio.Task(work, loop=self._loop, eager_start=True)
        return self._loop.create_task(work)

    def _on_task_done(self, unit: Unit, task: asyncio.Task[list[Settlement]]) -> None:
        key = unit[0].key
        del self._running[key]
        self._cancelled.discard(key)
        if not self._finished_units:
            # Once for all that end in this turn of the loop: each time costs more than a handler.
            self._loop.call_soon(self._report_finished)
        self._finished_units.append(unit)
        # Cancelled before it began: then nothing of it has run.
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
            # Lost while it waited here: somebody else may be running it.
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
    """Run it in a thread of its own: those of the loop are few, and the application's."""
    loop = asyncio.get_running_loop()
    done: asyncio.Future[None] = loop.create_future()

    def run() -> None:
        error: BaseException | None = None
        try:
            function()
        except BaseException as raised:
            error = raised
        with suppress(RuntimeError):  # the loop is closed: nobody waits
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
