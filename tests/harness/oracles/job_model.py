"""The state machine's model of a job, and of the jobs that a claim may return."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from itertools import takewhile
from typing import TYPE_CHECKING, Literal

from harness.oracles.limit_model import SECOND, Costs, Limits, may_fit, must_fit

if TYPE_CHECKING:
    from harness.oracles.queue_kinds import Kind


@dataclass(frozen=True)
class Job:
    """The model's state of a job. An acked job is represented by None."""

    due: float
    attempt: int = 0
    token: int = 0
    lease_until: float | None = None
    suspended: bool = False
    ended: Literal["dead", "cancelled"] | None = None
    group: str | None = None
    first_due: float = 0
    """The job's position in its group. Only a delay in a tenant changes it."""
    joined: int = 0
    """Orders the jobs that have the same `first_due`, because the model's clock counts minutes."""
    depends_on: int | None = None
    suspect: bool = False
    """A claim may release a suspect with a random delay, so its due time and token are unknown."""
    costs: Costs = field(default_factory=dict[str, int])

    def state(self, now: float) -> str:
        if self.ended:
            return self.ended
        if self.lease_until is not None:
            return "running"
        return "suspended" if self.suspended else "scheduled" if self.due > now else "ready"

    def failed(self, due: float, max_attempts: int) -> Job:
        if self.attempt < max_attempts:
            return replace(self, lease_until=None, due=due)
        return replace(self, lease_until=None, ended="dead")

    def expired(self, now: float, max_attempts: int) -> Job:
        suspect = self.suspect or 1 < self.attempt == max_attempts - 1
        return replace(self.failed(now, max_attempts), suspect=suspect)


Jobs = dict[int, Job | None]


def live(jobs: Jobs) -> dict[int, Job]:
    return {job_id: job for job_id, job in jobs.items() if job and not job.ended}


def microseconds(minutes: float) -> int:
    return round(minutes * 60 * SECOND)


def check_claim(
    kind: Kind, jobs: Jobs, limits: Limits, now: float, function: str, n: int, claimed: list[int]
) -> None:
    """Checks the ids that a claim of n jobs returned. `jobs` and `limits` precede the claim."""
    unfinished = live(jobs)
    running = [job for job in unfinished.values() if job.lease_until is not None]
    batch = function == "claim_group"
    lines = {group: _may_start(kind, unfinished, now, group, batch) for group in kind.groups}
    context = f"{function} of {n} returned {claimed}, and {lines} may start"

    assert set(claimed) <= {job_id for line in lines.values() for job_id in line}, context
    for group, line in lines.items():
        taken = set(claimed) & set(line)
        assert group is None or taken == set(line[: len(taken)]), f"out of order: {context}"
    assert not batch or len({unfinished[i].group for i in claimed}) <= 1, f"mixed: {context}"
    held = [*running, *(unfinished[job_id] for job_id in claimed)]
    assert sum(job.suspect for job in held) <= 1, f"several suspects: {context}"

    most = min(n, 1) if function == "settle_and_claim" else n
    if kind.max_running is not None:
        most = min(most, kind.max_running - len(running))
    available = sum(not unfinished[i].suspect for line in lines.values() for i in line)
    # A claim in rounds may end with fewer jobs than it could have taken, but not with none.
    least = min(most, available, 1 if kind.has_groups else n)
    clock, costs = microseconds(now), [unfinished[job_id].costs for job_id in claimed]
    assert may_fit(limits, clock, costs) == len(claimed), f"above {limits}: {context}"
    # The model has no order among groups, so the claim may have stopped at any job that is left.
    left = [unfinished[i].costs for line in lines.values() for i in line if i not in claimed]
    if any(must_fit(limits, clock, [*costs, one]) <= len(claimed) for one in left):
        least = 0
    assert least <= len(claimed) <= most, f"expected {least} to {most} jobs: {context}"


def _may_start(
    kind: Kind, unfinished: dict[int, Job], now: float, group: str | None, batch: bool
) -> list[int]:
    """Returns the jobs of a group, or without a group, that may start. A group's are in order."""
    members = {
        job_id: job
        for job_id, job in unfinished.items()
        if job.group == group and job.depends_on not in unfinished
    }
    ready = [job_id for job_id, job in members.items() if job.state(now) == "ready"]
    if group is None:
        return ready
    running = {job_id for job_id, job in members.items() if job.lease_until is not None}
    free = kind.slots(group) - len(running)
    if free <= 0:
        return []
    if kind.is_tenant(group):
        # Only running jobs use slots, and a batch needs one free slot.
        ready.sort(key=lambda i: (members[i].first_due, members[i].joined))
        return ready if batch else ready[:free]
    # In a sequence, a job that has started keeps its slot, even while it is not due.
    line = sorted(
        (i for i, job in members.items() if i in ready or (job.token and i not in running)),
        key=lambda i: (not members[i].token, members[i].first_due, members[i].joined),
    )
    first = [job_id for job_id in line[:free] if job_id in ready]
    if batch and first:
        # A batch needs one free slot, and ends before a job that is not due.
        return list(takewhile(ready.__contains__, line[line.index(first[0]) :]))
    return first
