"""Estimates how many jobs to claim ahead of the handlers."""

from __future__ import annotations

import time

PREFETCH_SECONDS = 0.05
"""Seconds of work to claim ahead of the handlers."""
SMOOTHING_SECONDS = 0.2
"""The time constant of the moving average."""


class PrefetchEstimator:
    """A moving average of the rate at which handlers finish. The caller provides locking."""

    def __init__(self) -> None:
        self.finished = 0
        self._rate = 0.0
        self._measured_at = 0.0

    def measure(self) -> None:
        """Update the average from `finished`, and reset that counter."""
        now = time.monotonic()
        elapsed = max(now - self._measured_at, 1e-6)
        rate = self.finished / elapsed
        self.finished, self._measured_at = 0, now
        self._rate += (rate - self._rate) * min(1.0, elapsed / SMOOTHING_SECONDS)

    @property
    def ahead(self) -> int:
        """The number of handler calls expected to finish within `PREFETCH_SECONDS`."""
        return int(self._rate * PREFETCH_SECONDS)
