"""Decides when the listener calls `wait_advice`, and to which queues the answer applies.

Nothing here performs I/O or reads a clock.
"""

from __future__ import annotations

import math

from .._runtime._outage import jittered

SILENCE = 1.0
"""A notification after this many seconds without any causes no call of `wait_advice`."""
RECENT = 60.0
"""The seconds after its last notification for which the advice applies to a queue."""


class Contention:
    """The advice of the database, and the queues whose producers have notified recently."""

    def __init__(self) -> None:
        self.poll_pause: float | None = None
        """The longest pause between the polls of `polled`, or None if the advice is to listen."""
        self._valid_until = -math.inf
        self._last_notified_at = -math.inf
        self._has_question = False
        self._recent_until: dict[str, float] = {}

    @property
    def polled(self) -> frozenset[str]:
        """The queues that must give up their idle locks. A silent queue delays no producer."""
        return frozenset(() if self.poll_pause is None else self._recent_until)

    @property
    def ask_at(self) -> float:
        """The time of the next call of `wait_advice`, unless a notification arrives first."""
        return self._valid_until if self._has_question or self.poll_pause else math.inf

    def add_notification(self, now: float, queue: str) -> None:
        """Record a notification that has just arrived."""
        # The rare jobs of an almost idle worker cause no call.
        if self._valid_until <= now < self._last_notified_at + SILENCE:
            self._has_question = True
        self._last_notified_at = now
        # Many queues that began to listen together would make their producers wait again.
        self._recent_until[queue] = now + jittered(RECENT)

    def add_advice(self, now: float, poll_ms: int | None, valid_ms: int) -> None:
        """Record the answer of `wait_advice`."""
        self._recent_until = {name: end for name, end in self._recent_until.items() if now < end}
        if self.poll_pause is not None:
            self._last_notified_at = now  # the time of polling was no silence
        self.poll_pause = None if poll_ms is None else poll_ms / 1000
        self._valid_until, self._has_question = now + valid_ms / 1000, False
