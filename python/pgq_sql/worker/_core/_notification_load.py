"""Finds out whether notifications are so frequent that a queue with jobs should poll instead."""

from __future__ import annotations

import math

MAX_RATE = 400
"""The notifications per second from which polls are cheaper, however quick the commits are."""
BURST = 10
"""The number of notifications by which producers may briefly exceed these limits."""


class NotificationLoad:
    """A rate limit on the notifications of all queues together, because they take the same lock."""

    def __init__(self) -> None:
        self.min_spacing = 0.0
        """Seconds between notifications that lower the limit, on a schema without `wait_advice`."""
        self._used_until = -math.inf
        """The time at which the notifications so far would have ended at the permitted rate."""

    def add_notifications(self, now: float, count: int) -> None:
        """Record notifications that have just arrived."""
        used_until = max(self._used_until, now) + count * self._spacing
        # The cap lets the load fall soon after the notifications have stopped.
        self._used_until = min(used_until, now + 2 * BURST * self._spacing)

    def is_high(self, now: float) -> bool:
        """Return whether the notifications exceed the limit."""
        return self._used_until > now + BURST * self._spacing

    @property
    def _spacing(self) -> float:
        return max(self.min_spacing, 1 / MAX_RATE)
