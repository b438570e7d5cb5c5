"""The ledger of a stress run and its invariants.

Most checks are conclusive only after the run, because a thread may record a response long after
the server sent it. A lease is identified by (job id, token).
"""

from collections import Counter, defaultdict
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from itertools import pairwise

from harness.load.ledger import Ledger

OPEN_TOO_LONG = timedelta(seconds=1.9)
"""A watermark may pass a producer that has been open for two seconds. This leaves a margin."""


@dataclass
class Lease:
    observed_at: datetime
    lease_until: datetime
    returned: bool = False
    """The holder has started to retry or release the job."""


@dataclass
class SkippedJob:
    """A ready job that no claim would find."""

    queued_at: datetime
    """The clock reading of the enqueue, retry or release that positioned the job."""
    run_at: datetime
    token: int
    seen_at: datetime | None = None
    """When the watcher saw it. The transaction that positioned it had committed by then."""


@dataclass
class StressLedger(Ledger):
    """A ledger keyed by job id. `in_doubt` includes jobs whose settlement got no response."""

    sweeps: bool = True
    acked: Counter = field(default_factory=Counter)
    claims: Counter = field(default_factory=Counter)
    leases: dict[tuple[int, int], Lease] = field(default_factory=dict)
    held: dict = field(default_factory=dict)
    """The leases that each connection is working on."""
    visible_by: dict[tuple[int, int], datetime] = field(default_factory=dict)
    """The server's clock just after the commit that positioned a job with this token."""
    skipped: dict[int, SkippedJob] = field(default_factory=dict)
    unfinished: set[int] = field(default_factory=set)
    dead: set[int] = field(default_factory=set)

    def record_claims(self, leases):
        with self.lock:
            self.claims.update(leases.keys())
            self.leases.update(leases)

    def violations(self):
        """Returns the ids of the jobs that violate each invariant."""
        found = {job_id for job_id, _ in self.acked} | self.unfinished | self.dead
        return {
            "lost": self.committed.keys() - found - self.in_doubt.keys(),
            "unexpected": found - self.committed.keys() - self.in_doubt.keys(),
            "duplicated": self._duplicated(),
            "stranded": self._stranded(),
        }

    def has_early_violation(self):
        """Runs the checks that are conclusive while the actors are still running."""
        with self.lock:
            return bool(self._stranded() or self._duplicated())

    def _duplicated(self):
        """Returns jobs that had two leases at once, finished twice, or ran after their ack."""
        tokens = defaultdict(list)
        for job_id, token in sorted(self.claims):
            tokens[job_id].append(token)
        found = {job_id for (job_id, _), times in self.claims.items() if times > 1}
        for job_id, issued in tokens.items():
            for earlier, later in pairwise(self.leases[job_id, token] for token in issued):
                if not earlier.returned and later.observed_at < earlier.lease_until:
                    found.add(job_id)
        ends = Counter(job_id for job_id, _ in self.acked.elements())
        ends.update(self.dead)
        found |= {job_id for job_id, times in ends.items() if times > 1}
        return found | {i for i, token in self.acked if i in tokens and tokens[i][-1] > token}

    def _stranded(self):
        """Returns the skipped jobs. Without sweeps, those of slow producers are expected."""
        return {i for i in self.skipped if self.sweeps or not self._may_have_committed_late(i)}

    def _may_have_committed_late(self, job_id):
        job = self.skipped[job_id]
        bounds = [t for t in (job.seen_at, self.visible_by.get((job_id, job.token))) if t]
        # The commit time of a killed session is unknown.
        return not bounds or min(bounds) - job.queued_at > OPEN_TOO_LONG
