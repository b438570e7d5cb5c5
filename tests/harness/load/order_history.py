"""The history of an ordering run: every enqueue, lease and end of a job, with its time.

Times come from this process's monotonic clock: `sent` is read before a statement is sent, and
`received` after its response arrives. Two events whose intervals overlap count as concurrent.
"""

import time
from collections import Counter, deque
from dataclasses import dataclass, field
from datetime import datetime

from harness.load.ledger import Ledger

now = time.monotonic
NEVER = float("inf")


@dataclass
class Job:
    id: int
    queue: str
    group: str | None
    sent: float
    committed: float = NEVER
    """When the commit was acknowledged, or NEVER if it is in doubt."""
    parent: int | None = None
    depends_on: tuple[int, ...] = ()
    delayed: bool = False


@dataclass
class Run:
    """A lease from a committed claim."""

    job_id: int
    token: int
    queue: str
    sent: float
    received: float
    started_at: datetime
    """The server's clock, as the claim read it."""
    until: float
    """The lease was certainly held until this time."""


@dataclass(frozen=True)
class End:
    """An ack, dead-lettering or cancellation. `received` is NEVER if it is in doubt."""

    job_id: int
    outcome: str
    sent: float
    received: float


@dataclass
class History(Ledger):
    """A ledger that maps ids to `Job` objects and also records leases and ends."""

    runs: list[Run] = field(default_factory=list)
    ends: list[End] = field(default_factory=list)
    repositioned: set[int] = field(default_factory=set)
    """Jobs that may have lost their position in a group: suspended jobs and parents."""
    redriven: set[int] = field(default_factory=set)
    """Jobs that may have been redriven or replayed."""
    resumed: set[int] = field(default_factory=set)
    """Jobs that `resume` may have released from their dependencies."""
    renumbered: set[int] = field(default_factory=set)
    """Jobs that were missing directly after their replay."""
    returns: Counter[str] = field(default_factory=lambda: Counter({"dead letters replayed": 0}))
    """How many jobs were replayed, restored singly, and restored with their pipeline."""
    recent: deque[int] = field(default_factory=lambda: deque(maxlen=60))
    unfinished: set[int] = field(default_factory=set)
    dead: set[int] = field(default_factory=set)

    @property
    def jobs(self):
        """The jobs that were, or may have been, committed."""
        return [*self.committed.values(), *self.in_doubt.values()]

    def record_commit(self, jobs):
        committed = now()
        for job in jobs.values():
            job.committed = committed
        self.recent.extend(jobs)
        super().record_commit(jobs)
