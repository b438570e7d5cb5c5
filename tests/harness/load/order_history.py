"""What a run of test_order writes down: who did what to which job, and when.

All times are readings of this process's monotonic clock, taken before a statement was sent and
after it was answered. So of two things it is certain which came first, or they count as at once.
"""

from __future__ import annotations

import time
from collections import deque
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from datetime import datetime

now = time.monotonic
NEVER = float("inf")


@dataclass
class Job:
    """As its producer knows it."""

    id: int
    queue: str
    group: str | None
    begun: float
    """Before it was enqueued."""
    committed: float = NEVER
    """After that; never: the producer was killed before he was told."""
    parent: int | None = None
    depends_on: tuple[int, ...] = ()
    delayed: bool = False


@dataclass
class Run:
    """A lease that a committed claim gave."""

    job_id: int
    token: int
    queue: str
    sent: float
    seen: float
    started_at: datetime
    """The server's clock, as the claim read it."""
    until: float
    """Until then the lease was held for certain."""


@dataclass(frozen=True)
class End:
    """A job was acked, dead or cancelled, or may have been: nobody was told."""

    job_id: int
    how: str
    sent: float
    answered: float

    @property
    def certain(self) -> bool:
        return self.answered < NEVER


@dataclass
class History:
    """Lists that all actors append to; read when they have stopped."""

    jobs: list[Job] = field(default_factory=list)
    runs: list[Run] = field(default_factory=list)
    ends: list[End] = field(default_factory=list)
    moved: set[int] = field(default_factory=set)
    """Jobs that may have lost their place in the line: suspended, or with others to wait for."""
    revived: set[int] = field(default_factory=set)
    recent: deque[int] = field(default_factory=lambda: deque(maxlen=60))
    """Jobs that were committed lately."""
    left: set[int] = field(default_factory=set)
    """What no claim took in the end."""
    dead: set[int] = field(default_factory=set)

    def committed(self, jobs: list[Job], *, certain: bool = True) -> None:
        if certain:
            committed = now()
            for job in jobs:
                job.committed = committed
            self.recent.extend(job.id for job in jobs)
        self.jobs.extend(jobs)
