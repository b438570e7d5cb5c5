"""A timer thread that enforces deadlines while other threads are blocked on the database."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable

from .._wakeup import Bell


class Watchdog:
    """Runs all callbacks whenever a deadline passes.

    A callback receives the current monotonic time and returns its next deadline.
    """

    def __init__(self) -> None:
        self._callbacks: list[Callable[[float], float]] = []
        self._wakes_at = math.inf
        # `aborting` stays set. `_abort_pending` is cleared when the thread runs the callbacks.
        self.aborting = self._abort_pending = self._closed = False
        self._lock = threading.Lock()
        self._bell = Bell()
        self._thread = threading.Thread(target=self._run, name="pgq-watch", daemon=True)
        self._thread.start()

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

    def abort(self) -> None:
        """Abort all current and future database calls."""
        # Take no lock: a signal handler may have interrupted the thread that holds it.
        self.aborting = self._abort_pending = True
        self._bell.ring()

    def close(self, timeout: float) -> None:
        """Abort the remaining database calls and stop the thread."""
        self.aborting = self._closed = True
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
            for callback in self._callbacks:
                self.wake_by(callback(now))
            if last:
                return
