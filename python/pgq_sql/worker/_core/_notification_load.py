"""Finds out whether notifications are so frequent that a queue with jobs should poll instead."""

from __future__ import annotations

import math

MAX_SHARE = 0.8
"""The share of the time that notifying transactions, which commit one at a time, may take."""
MAX_RATE = 400
"""The notifications per second from which polls are cheaper, however quick the commits are."""
BURST = 10
"""The number of notifications by which producers may briefly exceed these limits."""


class NotificationLoad:
    """A rate limit on the notifications of all queues together, because they take the same lock."""

    def __init__(self) -> None:
        self.has_advice = False
        """True if the schema has `wait_advice`, which replaces the estimate of a commit's time."""
        self._commit_seconds = 0.0
        """The duration of a recent quick claim. A commit takes no longer."""
        self._used_until = -math.inf
        """The time at which the notifications so far would have ended at the permitted rate."""

    def add_claim(self, seconds: float) -> None:
        """Record the duration of a claim that has committed a write."""
        # The estimate rises slowly, because a slow claim need not mean slow commits.
        self._commit_seconds = min(seconds, 1.01 * self._commit_seconds or math.inf)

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
        if self.has_advice:
            return 1 / MAX_RATE
        return max(self._commit_seconds / MAX_SHARE, 1 / MAX_RATE)
