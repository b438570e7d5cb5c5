"""Checks the starts of one group against its pauses and limits. All times are the database's.

A change takes effect at some time between `began` and `committed`, and a claim decides between
`began` and `returned`. The checks use only the claims that certainly ran under one setting.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from math import inf
from typing import Any

UNLIMITED = 1_000_000_000


@dataclass(frozen=True)
class Start:
    """An attempt whose claim committed."""

    job_id: int
    group_key: str
    function: str
    claim: int
    """The transaction of the claim."""
    began: float
    at: float
    """The start of the lease."""
    returned: float
    ended: float
    """When the lease expired or the call that settled it began."""
    acked: float | None
    """When the call that finished the job in this attempt began."""


@dataclass(frozen=True)
class Change:
    """A committed call of a control function. `group_key` is None for alter_queue."""

    function: str
    group_key: str | None
    arguments: dict[str, Any]
    began: float
    committed: float
    """Infinite if the session was lost before it could record the time."""


@dataclass(frozen=True)
class Limits:
    slots: int
    rate: int
    interval: float


def periods(changes: Sequence[Change], queue_slots: int) -> Iterator[tuple[Limits, float, float]]:
    """Yields the group's effective limits, and from when until when they certainly applied."""
    given: dict[str, dict[str, Any]] = {"alter_queue": {}, "set_group_limits": {}}
    limits, since = Limits(queue_slots, UNLIMITED, 1), -inf
    for change in changes:
        given[change.function] = change.arguments
        queue, own = given["alter_queue"], given["set_group_limits"]
        changed = Limits(
            own.get("slots") or queue_slots,
            own.get("rate") or queue.get("rate") or UNLIMITED,
            own.get("interval") or queue.get("interval") or 1,
        )
        if changed != limits:
            yield limits, since, change.began
            limits, since = changed, change.committed
    yield limits, since, inf


def over_rate(starts: Sequence[Start], limits: Limits) -> list[Start]:
    ordered = sorted(starts, key=lambda start: start.at)
    pairs = zip(ordered, ordered[limits.rate :], strict=False)
    return [last for first, last in pairs if round(last.at - first.at, 6) < limits.interval]


def over_slots(starts: Sequence[Start], others: Sequence[Start], slots: int) -> list[Start]:
    """A batch of claim_group needs only one free slot."""
    return [
        start
        for start in starts
        if slots
        <= sum(
            other.returned < start.returned < other.ended
            if other.claim != start.claim
            else other.job_id < start.job_id and start.function != "claim_group"
            for other in others
        )
    ]


def during_pause(starts: Sequence[Start], changes: Sequence[Change]) -> list[Start]:
    resumes = [change.began for change in changes if change.function == "resume_group"]
    found = []
    for pause in (change for change in changes if change.function == "pause_group"):
        resumed = min((at for at in resumes if at > pause.began), default=inf)
        until = pause.began + (pause.arguments["duration"] or inf)
        found += [
            start
            for start in starts
            if pause.committed < start.began and start.returned < resumed and start.at < until
        ]
    return found


def out_of_order(starts: Sequence[Start]) -> list[Start]:
    """Returns the starts before which an earlier job had neither finished nor joined the batch."""
    finished = {start.job_id: start.acked for start in starts if start.acked is not None}
    claimed = {(start.claim, start.job_id) for start in starts}
    jobs = {start.job_id for start in starts}
    return [
        start
        for start in starts
        if any(
            finished.get(job_id, inf) > start.returned and (start.claim, job_id) not in claimed
            for job_id in jobs
            if job_id < start.job_id
        )
    ]


def check_group(
    starts: Sequence[Start], changes: Sequence[Change], queue_slots: int, examined: Counter[str]
) -> dict[str, list[Start]]:
    """Returns the offending starts for each violation, and counts the `examined` ones.

    `changes` must be in order of time.
    """
    found = {"rate": [], "slots": [], "order": [], "pause": during_pause(starts, changes)}
    history = list(periods(changes, queue_slots))
    for limits, since, until in history:
        within = [start for start in starts if since < start.began and start.returned < until]
        found["rate"] += over_rate(within, limits)
        found["slots"] += over_slots(within, starts, limits.slots)
        examined["rate"] += len(within[limits.rate :])
        examined["slots"] += len(within) if limits.slots < len(starts) else 0
    if all(limits.slots == 1 for limits, _, _ in history):
        found["order"] = out_of_order(starts)
        examined["order"] += len(starts[1:])
    return found
