"""Checks recorded claims against named limits. All times are the database's, in seconds.

A change takes effect at some time between `began` and `committed`, and a claim decides between
`began` and `returned`. Where these overlap, the checks allow either order.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from math import inf


@dataclass(frozen=True)
class Claim:
    """A lease that committed."""

    number: int
    """Identifies the job, whose id a crash can give to another job."""
    costs: dict[str, int]
    enqueued_at: float
    began: float
    at: float
    """The start of the lease."""
    returned: float


@dataclass(frozen=True)
class Change:
    """A committed call of set_limit, which has an amount, or of pause_limits."""

    names: list[str]
    amount: int | None
    duration: float | None
    began: float
    committed: float
    """Infinite if the session was lost before it could record the time."""


def largest_amount(claim: Claim, changes: Sequence[Change]) -> int:
    """Returns the largest amount that may have applied to a claim."""
    amounts: list[int] = []
    for change in changes:
        if change.amount is not None and change.began < claim.returned:
            amounts = [change.amount, *(() if change.committed < claim.began else amounts)]
    return max(amounts)


def loads(
    claims: Sequence[Claim], changes: Sequence[Change], name: str, window: float
) -> Iterator[tuple[Claim, float]]:
    """Yields each claim that has a cost, and the share of the amount that is used after it."""
    first = used = 0
    for claim in claims:
        while round(claim.at - claims[first].at, 6) >= window:
            used -= claims[first].costs[name]
            first += 1
        if cost := claim.costs[name]:
            amount = largest_amount(claim, changes)
            # An oversized job needs an empty window, and is then charged in full.
            yield claim, (used + min(cost, amount)) / amount
        used += cost


def during_pause(claims: Sequence[Claim], changes: Sequence[Change]) -> list[Claim]:
    resumes = [change.began for change in changes if change.duration == 0]
    found = []
    for pause in (c for c in changes if c.amount is None and c.duration != 0):
        resumed = min((at for at in resumes if at > pause.began), default=inf)
        until = pause.began + (pause.duration or inf)
        found += [
            claim
            for claim in claims
            if pause.committed < claim.began and claim.returned < resumed and claim.at < until
        ]
    return found


def waits(claims: Sequence[Claim], name: str) -> Iterator[tuple[Claim, int]]:
    """Yields each job's first claim, and the cost of the newer jobs that were claimed before it.

    Unlike a time, this does not grow during a pause or an outage, or on a busy machine.
    """
    seen = set()
    for index, claim in enumerate(claims):
        if claim.number not in seen:
            seen.add(claim.number)
            newer = (c for c in claims[:index] if c.enqueued_at > claim.enqueued_at)
            yield claim, sum(c.costs[name] for c in newer)
