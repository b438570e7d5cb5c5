"""The requests that the dispatcher makes for one queue."""

from __future__ import annotations

from dataclasses import dataclass, field

import psycopg

from ...client._internal import Row
from .._dispatch._polling import QueuePoller
from .._dispatch._prefetch import PREFETCH_BYTES
from .._handlers._jobs import HeldJob


@dataclass(slots=True, eq=False)
class ClaimRequest:
    """A request for up to `n` jobs of one queue, and its result.

    With `n` = 0, it only asks `poll_queues` whether a claim is needed.
    """

    poller: QueuePoller
    n: int
    with_due_time: bool
    batches: list[list[HeldJob]] = field(default_factory=list)
    """The jobs returned by each call of `claim` or `claim_group`."""
    due_in: float | None = None
    """Seconds until the next job is due, if `with_due_time` is set and there is such a job."""
    found: list[str] = field(default_factory=list)
    """The queues that `poll_queues` found for the name or pattern."""
    size: int = 0
    """The bytes of payloads and headers received."""
    completed: bool = False

    @property
    def calls(self) -> int:
        """The number of batches: one per group when claiming groups from a busy queue."""
        consumer = self.poller.consumer
        if not consumer.by_group or self.poller.empty:
            return 1
        return max(self.n // consumer.size, 1)

    @property
    def limit(self) -> int:
        """The maximum number of jobs in each batch."""
        return self.poller.consumer.size if self.poller.consumer.by_group else self.n

    @property
    def jobs(self) -> list[HeldJob]:
        """All claimed jobs."""
        return [job for batch in self.batches for job in batch]

    @property
    def more(self) -> bool:
        """Whether the request was filled, in which case more jobs may be ready."""
        if self.poller.consumer.by_group:
            return all(self.batches)
        return sum(map(len, self.batches)) >= self.n or self.size > PREFETCH_BYTES / 2


def json_bytes(cursor: psycopg.Cursor[Row], first_row: int = 0) -> int:
    """Return the size of the payloads and headers in the result of a claim."""
    result = cursor.pgresult
    assert result is not None
    # A connection that does not use UTF-8 receives each row as a single value.
    columns = [i for i in range(result.nfields) if result.fname(i) in (b"payload", b"headers")]
    value, rows = result.get_value, range(first_row, result.ntuples)
    return sum([len(value(row, i) or b"") for i in columns or [0] for row in rows])
