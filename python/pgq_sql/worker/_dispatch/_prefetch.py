"""Holds the claimed jobs that have not started, and limits their number, size and wait."""

from __future__ import annotations

import math
import time
from collections import deque
from collections.abc import Iterable
from contextlib import suppress

from .._runners._call import Unit

PREFETCH_SECONDS = 0.05
"""Seconds of work to claim ahead of the handlers."""
PREFETCH_BYTES = 4_000_000
"""Bytes of payloads and headers to claim ahead of the handlers."""
MAX_UNSIZED_PREFETCH = 100
"""Handler calls to claim ahead in one poll if the server cannot limit a claim's size."""
SMOOTHING_SECONDS = 0.2
"""The time constant of the moving averages."""


class Prefetch:
    """The waiting units, in claim order. Runners call `take`, and the dispatcher calls the rest."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._waiting: deque[tuple[float, Unit]] = deque()
        self.finished = 0
        """The number of handler calls that have finished since `measure` was called."""
        self._rate = self._unit_bytes = 0.0
        self._measured_at = self._paused_until = -math.inf
        # The number of units that may wait. It is 1 after a unit has waited too long, and grows
        # with each start. A worker whose event loop is blocked therefore stops claiming.
        self._window = math.inf

    def add(self, units: Iterable[Unit], unit_bytes: float, max_wait: float) -> None:
        """Append units of `unit_bytes` on average, which may wait for `max_wait` seconds."""
        deadline = time.monotonic() + max_wait
        self._waiting.extend([(deadline, unit) for unit in units])
        self._unit_bytes = max(self._unit_bytes, unit_bytes)

    def take(self) -> Unit | None:
        """Remove and return the first unit, if any."""
        try:
            _, unit = self._waiting.popleft()
        except IndexError:
            return None
        self._window += 1
        return unit

    def take_all(self) -> list[Unit]:
        """Remove and return all units, because the handlers cannot start them."""
        units: list[Unit] = []
        with suppress(IndexError):
            while True:
                units.append(self._waiting.popleft()[1])
        self._rate, self.finished, self._window = 0.0, 0, 1
        return units

    @property
    def deadline(self) -> float:
        """The monotonic time by which the first unit must start."""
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
        self._unit_bytes *= 1 - weight / 2
        self.finished, self._measured_at = 0, now

    @property
    def room(self) -> float:
        """The number of additional units that may wait."""
        return self._window - len(self._waiting)

    def wanted(self, idle_slots: int) -> int:
        """Return the number of units to claim. `idle_slots` is negative while units are waiting."""
        ahead = 0.0
        if self._paused_until <= self._measured_at:
            by_size = PREFETCH_BYTES / max(self._unit_bytes, 1)
            ahead = min(self._limit, self._rate * PREFETCH_SECONDS, by_size)
        return int(min(idle_slots + int(ahead), self.room))
