"""Decides when the listener calls `wait_advice`, and to which queues the answer applies.

Nothing here performs I/O or reads a clock.
"""

from __future__ import annotations

import math

RECENT = 1.0
"""The seconds for which a notification counts as a possible cause of contention."""


class Contention:
    """The advice of the database, and the queues whose producers have notified recently."""

    def __init__(self) -> None:
        self.poll_pause: float | None = None
        """The longest pause between the polls of `polled`, or None if the advice is to listen."""
        self._valid_until = -math.inf
        self._last_notified_at = -math.inf
        self._has_question = False
        self._notified_at: dict[str, float] = {}

    @property
    def polled(self) -> frozenset[str]:
        """The queues that must give up their idle locks. A silent queue delays no producer."""
        return frozenset(() if self.poll_pause is None else self._notified_at)

    @property
    def ask_at(self) -> float:
        """The time of the next call of `wait_advice`, unless a notification arrives first."""
        return self._valid_until if self._has_question or self.poll_pause else math.inf

    def add_notification(self, now: float, queue: str) -> None:
        """Record a notification that has just arrived."""
        # The rare jobs of an almost idle worker cause no call.
        if self._valid_until <= now < self._last_notified_at + RECENT:
            self._has_question = True
        self._last_notified_at = self._notified_at[queue] = now

    def add_advice(self, now: float, poll_ms: int | None, valid_ms: int) -> None:
        """Record the answer of `wait_advice`."""
        if self.poll_pause is None:
            recent = {name: at for name, at in self._notified_at.items() if now < at + RECENT}
            self._notified_at = recent
        elif poll_ms is None:
            # If the contention returns, these queues need not each notify again first.
            self._notified_at = dict.fromkeys(self._notified_at, now)
            self._last_notified_at = now
        self.poll_pause = None if poll_ms is None else poll_ms / 1000
        self._valid_until, self._has_question = now + valid_ms / 1000, False
