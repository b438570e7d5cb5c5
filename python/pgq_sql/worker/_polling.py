"""When to look into a queue: at once while there is work, then less and less often."""

from __future__ import annotations

import math
import random
import time
from collections.abc import Sequence
from dataclasses import dataclass

from ._consumers import AnyConsumer
from ._reconnect import jittered

FIRST_PAUSE = 0.01
MIN_PAUSE = 0.001
MAX_CLAIM_SIZE = 1000
"""Jobs to claim at most by one look: a transaction of some tens of milliseconds."""
MAX_MUTE = 1.0
"""Seconds at most for which notifications are not heard, after many that led to nothing."""
BUSY_AFTER = 3
"""Looks in a row that found something, after which notifications are not worth their cost."""


@dataclass(slots=True, eq=False)
class QueuePoller:
    """One queue, as its worker sees it."""

    name: str
    poll_interval: float
    consumer: AnyConsumer
    running: int = 0
    """Handlers that run, or wait for a place."""
    next_poll: float = 0.0
    empty: bool = False
    """The last look found nothing."""
    idle: bool = False
    """So it did, and since then nothing has come; a job may be due later."""
    failure_logged: bool = False
    """Its failure has been logged."""
    _empty_polls: int = 0
    _successful_polls: int = 0
    _notified: bool = True
    _poll_was_notified: bool = False
    _false_wakeups: int = 0
    _muted_until: float = -math.inf

    @property
    def capacity(self) -> float:
        """For how many more handlers its limit leaves room."""
        limit = self.consumer.limit
        return math.inf if limit is None else limit - self.running

    @property
    def watched(self) -> bool:
        """Whether to be notified of new jobs."""
        return self._successful_polls < BUSY_AFTER

    def wake(self) -> None:
        """There may be a job: look at once, unless that has been in vain again and again."""
        self._notified, self.idle = True, False
        if self._muted_until < time.monotonic() - self.poll_interval:
            self._false_wakeups = 0
        if not self._false_wakeups:
            self._empty_polls = 0

    def poll_now(self) -> None:
        """Look at once: what is known counts no more."""
        self.next_poll, self.idle = -math.inf, False

    def poll_at(self) -> float:
        """When to look next, on the monotonic clock."""
        return min(self.next_poll, self._muted_until) if self._notified else self.next_poll

    @property
    def needs_due_time(self) -> bool:
        """Whether to ask too when the next job is due: not if there is one, or word of one."""
        return self.empty and not self._notified

    def begin_poll(self) -> None:
        """A look begins: what comes from now on is for the next one."""
        self._poll_was_notified, self._notified = self._notified, False

    def end_poll(self, jobs: int, more: bool, with_due_time: bool, due_in: float | None) -> None:
        """Note what a look has brought; `due`: it was asked too when the next job is."""
        now = time.monotonic()
        self.failure_logged = False
        self.empty = not jobs
        self.idle = not jobs and with_due_time and (due_in is None or due_in > 0)
        if jobs:
            self._empty_polls = self._false_wakeups = 0
            self._muted_until = -math.inf
            self._successful_polls += 1
            # If there are no more, that was all, or all that could be had.
            self.next_poll = now if more else now + FIRST_PAUSE
            return
        pause = min(FIRST_PAUSE * 2 ** min(self._empty_polls, 30), self.poll_interval)
        self._empty_polls += 1
        self._successful_polls = 0
        self.next_poll = now + jittered(pause)
        if self._poll_was_notified:
            # Others were faster, or somebody floods the channel.
            mute_for = min(FIRST_PAUSE * 2**self._false_wakeups, MAX_MUTE, self.poll_interval)
            self._muted_until = now + mute_for
            self._false_wakeups = min(self._false_wakeups + 1, 30)
        if due_in is not None and due_in > 0:
            self.next_poll = min(self.next_poll, now + max(due_in, MIN_PAUSE))

    def failed(self) -> None:
        """Look again much later: it cannot be looked into."""
        # Nor along with an ack, which would fail with it; nor is it waited for.
        self.empty = self.idle = True
        self.next_poll = time.monotonic() + jittered(self.poll_interval)


def allocate(pollers: Sequence[QueuePoller], free: int) -> dict[QueuePoller, int]:
    """For how many jobs to ask each, where so many handlers are free: according to its weight."""
    if not pollers:
        return {}
    total = sum(poller.consumer.weight for poller in pollers)
    exact = {poller: free * poller.consumer.weight / total for poller in pollers}
    handlers = {poller: int(share) for poller, share in exact.items()}
    # Who gets what is left is drawn: over many rounds that is fair, and needs no memory.
    if rest := free - sum(handlers.values()):
        fractions = [exact[poller] - handlers[poller] for poller in pollers]
        for poller in random.choices(pollers, fractions, k=rest):  # noqa: S311
            handlers[poller] += 1
    return {
        poller: min(int(min(count, poller.capacity)) * poller.consumer.size, MAX_CLAIM_SIZE)
        for poller, count in handlers.items()
        if count
    }
