"""Runs synchronous handlers in threads."""

from __future__ import annotations

import inspect
import queue
import threading
import time
from collections.abc import Iterable, Mapping

from ._consumers import AnyConsumer, BatchConsumer
from ._runner import RunnerEvents, Unit
from ._settlements import Settlement, from_exception, from_result, released


class ThreadRunner:
    """A `Runner` with a fixed pool of threads that start handlers in submission order."""

    def __init__(
        self, size: int, consumers: Mapping[str, AnyConsumer], events: RunnerEvents
    ) -> None:
        self._consumers = consumers
        self._events = events
        self._pending: queue.SimpleQueue[Unit | None] = queue.SimpleQueue()
        # Use daemon threads, so that a handler that never returns cannot block process exit.
        self._threads = [
            threading.Thread(target=self._run, name=f"pgq-handler-{number}", daemon=True)
            for number in range(1, size + 1)
        ]
        for thread in self._threads:
            thread.start()

    def submit(self, units: Iterable[Unit]) -> None:
        for unit in units:
            self._pending.put(unit)

    def take_pending(self) -> list[Unit]:
        units: list[Unit] = []
        while True:
            try:
                unit = self._pending.get_nowait()
            except queue.Empty:
                return units
            if unit is not None:
                units.append(unit)

    def cancel(self, unit: Unit) -> None:
        """Do nothing: a thread cannot be interrupted, but the handler can check `job.lost`."""

    def close(self, timeout: float) -> None:
        for _ in self._threads:
            self._pending.put(None)
        deadline = time.monotonic() + timeout
        for thread in self._threads:
            thread.join(max(0.0, deadline - time.monotonic()))

    def _run(self) -> None:
        while (unit := self._pending.get()) is not None:
            self._events.finished([unit], self._run_handler(unit))

    def _run_handler(self, unit: Unit) -> list[Settlement]:
        if any(job.lost.is_set() for job in unit):
            # A lease was lost before the handler started; another worker may have the job.
            return released(unit)
        consumer = self._consumers[unit[0].queue]
        self._events.started(unit)
        try:
            result = consumer.handler(unit if isinstance(consumer, BatchConsumer) else unit[0])
            if inspect.iscoroutine(result):
                result.close()
                raise TypeError("the handler returned a coroutine, which requires an AsyncWorker")
            return from_result(consumer, unit, result)
        except BaseException as error:
            return from_exception(consumer, unit, error)
