"""A wakeup for signal handlers, and a thread that enforces deadlines while others are blocked."""

from __future__ import annotations

import math
import queue
import threading
import time
from collections.abc import Callable
from contextlib import suppress

from ._failures import Fail, log_failure, new_thread

# Python runs signal handlers only while the main thread executes. A signal does not interrupt a
# wait if it arrives just before the thread blocks, or is delivered to another thread.
SIGNAL_CHECK_INTERVAL = 0.25


class Bell:
    """Wakes one waiting thread. Any thread or signal handler can call `ring`.

    A wakeup stays pending until `wait` consumes it. A Condition would lose the wakeup if a signal
    handler interrupted the waiting thread between its last check and its wait.
    """

    __slots__ = ("_rings",)

    def __init__(self) -> None:
        # SimpleQueue is the only primitive whose put() is documented to be reentrant with get().
        self._rings: queue.SimpleQueue[None] = queue.SimpleQueue()

    def ring(self) -> None:
        """Wake the thread. Change the state that it checks before calling this."""
        if self._rings.empty():
            self._rings.put(None)

    def wait(self, seconds: float = math.inf) -> None:
        """Wait up to `seconds` for a wakeup. This can return early, so call it in a loop."""
        if threading.current_thread() is threading.main_thread():
            seconds = min(seconds, SIGNAL_CHECK_INTERVAL)
        with suppress(queue.Empty):
            self._rings.get(
                timeout=None if seconds == math.inf else min(seconds, threading.TIMEOUT_MAX)
            )


class Watchdog:
    """Runs all callbacks whenever a deadline passes.

    A callback receives the current monotonic time and returns its next deadline.
    """

    def __init__(self, fail: Fail = log_failure) -> None:
        self.fail = fail
        """Stops the worker. Pass it to `new_thread` for each of the worker's threads."""
        self._callbacks: list[Callable[[float], float]] = []
        self._wakes_at = math.inf
        self._aborts_at = math.inf
        # `_abort_pending` is cleared when the thread runs the callbacks.
        self._abort_pending = self._closed = False
        self._lock = threading.Lock()
        self._bell = Bell()
        self._thread = new_thread(self._run, "pgq-watch", fail)
        self._thread.start()

    @property
    def aborting(self) -> bool:
        """Whether database calls are aborted. Once true, it stays so."""
        return self._closed or self._aborts_at <= time.monotonic()

    def add(self, callback: Callable[[float], float]) -> None:
        """Register a callback, which must not block."""
        with self._lock:
            self._callbacks.append(callback)

    def wake_by(self, when: float) -> None:
        """Run the callbacks no later than the monotonic time `when`."""
        if when < self._wakes_at:
            with self._lock:
                self._wakes_at = min(self._wakes_at, when)
            self._bell.ring()

    def abort(self, delay: float = 0.0) -> None:
        """Abort all current and future database calls, after `delay` seconds."""
        # Take no lock: a signal handler may have interrupted the thread that holds it.
        self._aborts_at = min(self._aborts_at, time.monotonic() + delay)
        self._abort_pending = True
        self._bell.ring()

    def close(self, timeout: float) -> None:
        """Abort the remaining database calls and stop the thread."""
        self._closed = True
        self._bell.ring()
        self._thread.join(timeout)

    def _run(self) -> None:
        while True:
            while (left := self._wakes_at - time.monotonic()) > 0:
                if self._closed or self._abort_pending:
                    break
                self._bell.wait(left)
            with self._lock:
                last, self._abort_pending = self._closed, False
                # Reset this first, so that a deadline added during the callbacks is kept.
                self._wakes_at = math.inf
            now = time.monotonic()
            if self._aborts_at > now:
                self.wake_by(self._aborts_at)
            for callback in self._callbacks:
                self.wake_by(callback(now))
            if last:
                return
