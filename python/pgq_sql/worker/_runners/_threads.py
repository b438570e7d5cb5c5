"""Runs synchronous handlers in threads."""

from __future__ import annotations

import inspect
import itertools
import queue
import threading
import time
from collections.abc import Callable, Mapping

from .._handlers import _django
from .._handlers._consumers import AnyConsumer, BatchConsumer
from .._handlers._settlements import Settlement, from_exception, from_result
from ._call import RunnerEvents, Unit


class ThreadRunner:
    """A `Runner` with one thread per slot."""

    def __init__(
        self, slots: int, consumers: Mapping[str, AnyConsumer], events: RunnerEvents
    ) -> None:
        self.slots = slots
        self._consumers = consumers
        self._events = events
        # True wakes a thread, and False ends one.
        self._wakeups: queue.SimpleQueue[bool] = queue.SimpleQueue()
        self._numbers = itertools.count(1)
        # The unit that each thread is running. A replaced thread has no entry.
        self._threads: dict[threading.Thread, Unit | None] = {}
        for _ in range(slots):
            self._add_thread()

    def wake(self, count: int) -> None:
        for _ in range(min(count, self.slots - self._wakeups.qsize())):
            self._wakeups.put(True)

    def cancel(self, unit: Unit) -> None:
        """Do nothing: a thread cannot be interrupted, but the handler can check `job.lost`."""

    def replace(self, unit: Unit) -> bool:
        thread = next((one for one, its in self._threads.copy().items() if its is unit), None)
        if thread is None:
            return False
        try:
            self._add_thread()
        except RuntimeError:  # the system's thread limit
            return False
        del self._threads[thread]
        self.wake(1)
        return True

    def close(self, timeout: float) -> None:
        for _ in range(self.slots):
            self._wakeups.put(False)
        deadline = time.monotonic() + timeout
        for thread in list(self._threads):
            thread.join(max(0.0, deadline - time.monotonic()))

    def _add_thread(self) -> None:
        # Use daemon threads, so that a handler that never returns cannot block process exit.
        name = f"pgq-handler-{next(self._numbers)}"
        thread = threading.Thread(target=self._run, name=name, daemon=True)
        thread.start()
        self._threads.setdefault(thread)

    def _run(self) -> None:
        self._run_units()
        _django.close_connections()

    def _run_units(self) -> None:
        thread, events = threading.current_thread(), self._events
        while self._wakeups.get():
            while (unit := events.start_next()) is not None:
                self._threads[thread] = unit
                consumer = self._consumers[unit[0].queue]
                events.finished(unit, call_handler(consumer, unit, events.returned))
                if thread not in self._threads:
                    return
                self._threads[thread] = None


def call_handler(
    consumer: AnyConsumer, unit: Unit, returned: Callable[[Unit], None]
) -> list[Settlement]:
    """Call a synchronous handler and then `returned`, and return the settlements."""
    try:
        try:
            work = unit if isinstance(consumer, BatchConsumer) else unit[0]
            result = _django.call(consumer.handler, work)
        finally:
            returned(unit)
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("the handler returned a coroutine, which requires an AsyncWorker")
        return from_result(consumer, unit, result)
    except BaseException as error:
        return from_exception(consumer, unit, error)
