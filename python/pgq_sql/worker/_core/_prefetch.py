"""Holds the claimed jobs that have not started, and limits their number, size and wait."""

from __future__ import annotations

import math
import time
from collections import deque
from collections.abc import Iterable
from contextlib import suppress

from .._runners._call import HandlerCall
from ._messages import PREFETCH_BYTES

PREFETCH_SECONDS = 0.05
"""Seconds of work to claim ahead of the handlers. A handler's crash expires these jobs' leases."""
CHILDREN_PREFETCH_SECONDS = 0.2
"""The same for a worker with child processes. It is longer because busy children slow down the
parent's claims, and because a child's crash does not affect the jobs that the parent holds."""
SMOOTHING_SECONDS = 0.04
"""The time constant of the moving averages. A burst runs with small claims for about this long."""


class Prefetch:
    """The waiting calls, in claim order. Runners call `take`, and the dispatcher calls the rest."""

    def __init__(self, limit: int, *, has_children: bool) -> None:
        self._limit = limit
        self._seconds = CHILDREN_PREFETCH_SECONDS if has_children else PREFETCH_SECONDS
        self._waiting: deque[tuple[float, HandlerCall]] = deque()
        self.finished = 0
        """The number of handler calls that have finished since `measure` was called."""
        self._rate = self._call_bytes = 0.0
        self._measured_at = self._paused_until = -math.inf
        # The number of calls that may wait. `take_all` sets it to 1, and each `take` adds 1. A
        # worker whose event loop is blocked takes no calls, and therefore stops claiming.
        self._window = math.inf

    def __len__(self) -> int:
        return len(self._waiting)

    def add(self, calls: Iterable[HandlerCall], call_bytes: float, max_wait: float) -> None:
        """Append calls of `call_bytes` on average, which may wait for `max_wait` seconds."""
        deadline = time.monotonic() + max_wait
        self._waiting.extend([(deadline, call) for call in calls])
        self._call_bytes = max(self._call_bytes, call_bytes)

    def take(self) -> HandlerCall | None:
        """Remove and return the first call, if any."""
        try:
            _, call = self._waiting.popleft()
        except IndexError:
            return None
        self._window += 1
        return call

    def take_all(self) -> list[HandlerCall]:
        """Remove and return all calls, because the handlers cannot start them."""
        calls: list[HandlerCall] = []
        with suppress(IndexError):
            while True:
                calls.append(self._waiting.popleft()[1])
        self._rate, self.finished, self._window = 0.0, 0, 1
        return calls

    @property
    def deadline(self) -> float:
        """The monotonic time by which the first call must start."""
        try:
            return self._waiting[0][0]
        except IndexError:
            return math.inf

    def pause(self, seconds: float) -> None:
        """Claim only for idle slots during the next `seconds`."""
        self._paused_until = max(self._paused_until, time.monotonic() + seconds)

    def shorten_pause(self, seconds: float) -> None:
        """End the current pause within `seconds`."""
        self._paused_until = min(self._paused_until, time.monotonic() + seconds)

    def measure(self) -> None:
        """Update the moving averages."""
        now = time.monotonic()
        elapsed = max(now - self._measured_at, 1e-6)
        weight = min(1.0, elapsed / SMOOTHING_SECONDS)
        self._rate += (self.finished / elapsed - self._rate) * weight
        self._call_bytes *= 1 - weight / 2
        self.finished, self._measured_at = 0, now

    @property
    def room(self) -> float:
        """The number of additional calls that may wait."""
        return self._window - len(self._waiting)

    def wanted(self, idle_slots: int) -> int:
        """Return the number of calls to claim. `idle_slots` is negative while calls are waiting."""
        ahead = 0.0
        if self._paused_until <= self._measured_at:
            by_size = PREFETCH_BYTES / max(self._call_bytes, 1)
            ahead = min(self._limit, self._rate * self._seconds, by_size)
        return int(min(idle_slots + int(ahead), self.room))
