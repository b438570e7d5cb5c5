"""The model of a named limit, or of a queue's `rate_limit`. Times are microseconds.

The contract leaves some room for how long a start counts, so the model gives a lower and an upper
bound of the use. They are equal except near the end of a window, and after `per` was raised.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from math import inf

SECOND = 1_000_000

Costs = Mapping[str, int]


@dataclass(frozen=True)
class Start:
    cost: int
    at: int
    latest: int
    """The time of the last start that may share its hundredth of the window."""
    rounded_from: int
    """The value of `latest` when the window last changed."""
    lapsed: bool = False
    """It has left an earlier, shorter window, so it may have been forgotten."""


@dataclass(frozen=True)
class Limit:
    amount: int
    per: int
    named: bool = True
    paused_until: float = -inf
    starts: tuple[Start, ...] = ()

    @property
    def window(self) -> int:
        return self.per + min(self.per // 10, SECOND) * self.named

    def least_used(self, now: int) -> int:
        return sum(s.cost for s in self.starts if not s.lapsed and now < s.at + self.window)

    def most_used(self, now: int) -> int:
        return sum(s.cost for s in self.starts if now < s.latest + self.window)

    def charged(self, now: int, cost: int) -> Limit:
        if cost == 0:
            return self
        earlier = (
            replace(s, latest=now) if now - s.rounded_from < self.window / 100 else s
            for s in self.starts
        )
        return replace(self, starts=(*earlier, Start(cost, now, now, now)))

    def changed(self, now: int, amount: int, per: int) -> Limit:
        """The counted starts stay, and are measured against the new window."""
        if per == self.per:
            return replace(self, amount=amount)
        new, starts = replace(self, amount=amount, per=per), []
        for s in self.starts:
            # Starts that were apart can share a hundredth of the new window.
            latest = max(o.latest for o in self.starts if o.at - s.latest < new.window / 100)
            lapsed = s.lapsed or now >= s.at + self.window
            starts.append(replace(s, latest=latest, rounded_from=latest, lapsed=lapsed))
        return replace(new, starts=tuple(starts))

    def paused(self, now: int, duration: float) -> Limit:
        """A pause is never shortened, and zero resumes."""
        until = max(self.paused_until, now + duration) if duration else -inf
        return replace(self, paused_until=until)


Limits = Mapping[str, Limit]


def fitting(limits: Limits, used: Costs, now: int, jobs: Sequence[Costs]) -> int:
    """Returns the number of jobs before the first that does not fit."""
    used = dict(used)
    for index, costs in enumerate(jobs):
        for name, limit in limits.items():
            cost = costs.get(name, 1)
            # An oversized job needs an empty window, and is then charged in full.
            if now < limit.paused_until or (
                cost and used[name] + min(cost, limit.amount) > limit.amount
            ):
                return index
            used[name] += cost
    return len(jobs)


def may_fit(limits: Limits, now: int, jobs: Sequence[Costs]) -> int:
    return fitting(limits, {name: one.least_used(now) for name, one in limits.items()}, now, jobs)


def must_fit(limits: Limits, now: int, jobs: Sequence[Costs], line: Sequence[Costs] = ()) -> int:
    """`line` has the costs for which other queues may be waiting, without defaults."""
    used = {
        name: limit.most_used(now) + sum(costs.get(name, 0) for costs in line)
        for name, limit in limits.items()
    }
    return fitting(limits, used, now, jobs)


def charged(limits: Limits, now: int, jobs: Sequence[Costs]) -> dict[str, Limit]:
    return {
        name: limit.charged(now, sum(costs.get(name, 1) for costs in jobs))
        for name, limit in limits.items()
    }
