"""The figures of one queue since the worker's last report."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from .._handlers._jobs import HeldJob

MAX_SUM = 1e15
"""The largest figure that `report_worker` accepts."""


@dataclass(slots=True)
class Activity:
    """The fields are the keys of `counts` in `report_worker`."""

    completed: int = 0
    retried: int = 0
    dead: int = 0
    waits: int = 0
    wait_seconds: float = 0.0
    max_wait_seconds: float = 0.0
    runs: int = 0
    run_seconds: float = 0.0
    max_run_seconds: float = 0.0

    def add_claim(self, jobs: Sequence[HeldJob]) -> None:
        """Add the waits of one claim. A large claim is estimated from 8 to 15 of its jobs."""
        now = jobs[0].observed_at.timestamp()
        waits = [now - job.run_at.timestamp() for job in jobs[:: len(jobs) // 8 or 1]]
        total = max(sum(waits), 0) * len(jobs) / len(waits)
        self.waits += len(jobs)
        self.wait_seconds = min(self.wait_seconds + total, MAX_SUM)
        self.max_wait_seconds = max(self.max_wait_seconds, *waits)

    def add_outcome(self, outcome: str, count: int) -> None:
        """Count settlements. Released and lost claims are not part of the time series."""
        if outcome == "acked":
            self.completed += count
        elif outcome == "retried":
            self.retried += count
        elif outcome == "dead":
            self.dead += count
