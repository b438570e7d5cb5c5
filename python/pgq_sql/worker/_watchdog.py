"""Acting when a time has come, also while all other threads wait for the database."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable

from ._wakeup import Bell


class Watchdog:
    """A thread that calls each `act(now)` when its time has come; the answer is the next time."""

    def __init__(self) -> None:
        self._callbacks: list[Callable[[float], float]] = []
        self._wakes_at = math.inf
        # hurried: for good; _hurry: until the thread has acted on it.
        self.aborting = self._abort_pending = self._closed = False
        self._lock = threading.Lock()
        self._bell = Bell()
        self._thread = threading.Thread(target=self._run, name="pgq-watch", daemon=True)
        self._thread.start()

    def add(self, callback: Callable[[float], float]) -> None:
        """Call this from now on; it must not wait for anything."""
        with self._lock:
            self._callbacks.append(callback)

    def wake_by(self, when: float) -> None:
        """There is something to do at this time, on the monotonic clock."""
        if when < self._wakes_at:
            with self._lock:
                self._wakes_at = min(self._wakes_at, when)
            self._bell.ring()

    def abort(self) -> None:
        """Whoever waits for the database is to wait no longer."""
        # Without the lock, which a signal handler may find held by what it interrupts.
        self.aborting = self._abort_pending = True
        self._bell.ring()

    def close(self, timeout: float) -> None:
        """Act once more, for those who still wait for the database, and then no more."""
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
                # Before the acts look, so that what comes while they do is not missed.
                self._wakes_at = math.inf
            now = time.monotonic()
            for callback in self._callbacks:
                self.wake_by(callback(now))
            if last:
                return
