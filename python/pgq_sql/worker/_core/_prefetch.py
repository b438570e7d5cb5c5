"""Measures the rate and the size of handler calls, to decide how many to claim in advance."""

from __future__ import annotations

import math
import time
from collections import deque
from dataclasses import dataclass

from .._runtime._timings import TIMINGS
from ._messages import PREFETCH_BYTES

PREFETCH_SECONDS = 0.05
"""Seconds of work to claim ahead of the handlers. A handler's crash expires these jobs' leases."""
CHILDREN_PREFETCH_SECONDS = 0.2
"""The same for a worker with child processes. It is longer because busy children slow down the
parent's claims, and because a child's crash does not affect the jobs that the parent holds."""
PREFETCH_CLAIMS = 3
"""If the database is far away, the work ahead lasts for this many claims instead."""
REMEMBERED_CLAIMS = 200
"""The fastest of this many claims counts. Others may be slow because they are large or the server
is busy, and a larger prefetch would then make them slower still."""
SMOOTHING_SECONDS = 0.04
"""The time constant of the moving averages. A burst runs with small claims for about this long."""
SMOOTHING_CALLS = 8
"""The number of calls that the moving average of the run time covers at least."""


@dataclass(slots=True)
class Rate:
    """The moving average of one kind of handler calls."""

    per_second: float = 0.0
    finished: int = 0
    """The number of calls that have finished since the average was updated."""

    def reset(self) -> None:
        """Forget the measurements, because the calls that were claimed by them could not start."""
        self.per_second, self.finished = 0.0, 0


class Prefetch:
    """The measurements of one worker."""

    def __init__(self, limit: int, *, slots: int, has_children: bool) -> None:
        self._limit, self._slots = limit, slots
        self._seconds = CHILDREN_PREFETCH_SECONDS if has_children else PREFETCH_SECONDS
        self._claim_times: deque[float] = deque(maxlen=REMEMBERED_CLAIMS)
        self._distant_seconds = 0.0
        """The time of `PREFETCH_CLAIMS` claims, up to the time that a job may wait."""
        self.calls = Rate()
        self.transactional = Rate()
        """The calls of transactional tasks."""
        self.mixed = Rate()
        """The other calls of the queues that have such tasks."""
        self.rates = self.calls, self.transactional, self.mixed
        self.run_seconds = 0.0
        """The total run time of the calls in `calls.finished`."""
        self._run_time = self._call_bytes = 0.0
        self._measured_at = -math.inf

    def note_size(self, call_bytes: float) -> None:
        """Record the average size of the calls of a claim."""
        self._call_bytes = max(self._call_bytes, call_bytes)

    def note_claim(self, seconds: float) -> None:
        """Record the time that a claim took. A check of empty queues shows the distance as well."""
        self._claim_times.append(seconds)
        fastest = min(self._claim_times)
        self._distant_seconds = min(PREFETCH_CLAIMS * fastest, TIMINGS.max_prefetch_wait)

    def measure(self) -> None:
        """Update the moving averages."""
        now = time.monotonic()
        elapsed = max(now - self._measured_at, 1e-6)
        weight = min(1.0, elapsed / SMOOTHING_SECONDS)
        if finished := self.calls.finished:
            change = self.run_seconds / finished - self._run_time
            self._run_time += change * min(1.0, finished / SMOOTHING_CALLS)
        self.run_seconds = 0.0
        for rate in self.rates:
            rate.per_second += (rate.finished / elapsed - rate.per_second) * weight
            rate.finished = 0
        self._call_bytes *= 1 - weight / 2
        self._measured_at = now

    def ahead(self, rate: Rate) -> int:
        """Return the number of calls of this kind to claim in advance."""
        if not rate.per_second:
            return 0
        by_size = PREFETCH_BYTES / max(self._call_bytes, 1)
        # At a distance, the rate is that of one claim, during which slow calls may happen to end.
        lasting_rate = min(rate.per_second, self._slots / max(self._run_time, 1e-6))
        by_rate = max(rate.per_second * self._seconds, lasting_rate * self._distant_seconds)
        return int(min(self._limit, by_rate, by_size))
