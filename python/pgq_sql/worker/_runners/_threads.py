"""Runs synchronous handlers in threads."""

from __future__ import annotations

import itertools
import queue
import threading
import time
from functools import partial

from .._job._execute import execute
from .._runtime._failures import new_thread
from .._runtime._timings import Timings
from ._call import ABANDONED, HandlerCall, HostHooks, RunnerEvents
from ._context import current_call, reporting_waits


class ThreadRunner:
    """A `Runner` with one thread per slot."""

    def __init__(self, slots: int, hooks: HostHooks, events: RunnerEvents) -> None:
        self.slots = slots
        self._hooks, self._events = hooks, events
        self._context = reporting_waits(events.waiting)
        # True wakes a thread, and False ends one.
        self._wakeups: queue.SimpleQueue[bool] = queue.SimpleQueue()
        self._numbers = itertools.count(1)
        # The threads that occupy a slot.
        self._threads: set[threading.Thread] = set()
        for _ in range(slots):
            self._add_thread()

    def grace(self, timings: Timings) -> float:
        return timings.thread_grace

    def wake(self, count: int) -> None:
        for _ in range(min(count, self.slots - self._wakeups.qsize())):
            self._wakeups.put(True)

    def inform_handlers(self) -> None:
        """Do nothing: the handlers share that state with the worker."""

    def cancel(self, call: HandlerCall) -> None:
        """Do nothing: a thread cannot be interrupted safely; see `_out_of_time`."""

    def replace(self, call: HandlerCall) -> bool:
        if (thread := call.executor) is None:
            return False
        try:
            self._add_thread()
        except RuntimeError:  # the system's thread limit
            return False
        self._threads.discard(thread)
        self.wake(1)
        return True

    def close(self, timeout: float) -> None:
        for _ in range(self.slots):
            self._wakeups.put(False)
        deadline = time.monotonic() + timeout
        for thread in list(self._threads):
            thread.join(max(0.0, deadline - time.monotonic()))

    def _add_thread(self) -> None:
        name = f"pgq-handler-{next(self._numbers)}"
        thread = new_thread(self._run, name, self._events.watchdog.fail)
        thread.start()
        self._threads.add(thread)

    def _run(self) -> None:
        self._run_calls()
        self._hooks.thread_ended()

    def _run_calls(self) -> None:
        thread, events = threading.current_thread(), self._events
        while self._wakeups.get():
            while (call := events.start_next()) is not None:
                call.executor = thread
                context = self._context.copy()
                context.run(current_call.set, call)
                try:
                    settlements = context.run(
                        execute,
                        call.consumer,
                        call.jobs,
                        partial(events.returned, call),
                        self._hooks.call,
                    )
                    events.finished(call, settlements)
                except BaseException as error:
                    events.crashed(call, error)
                    raise
                del settlements, context  # an idle thread must not keep the results alive
                if call.state is ABANDONED:
                    return  # another thread has this one's slot
