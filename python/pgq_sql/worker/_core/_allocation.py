"""Divides a worker's slots, transactions and prefetch among the queues that are due."""

from __future__ import annotations

import math
import random
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from ._poller import QueuePoller

COMBINED_CALLS = 8
"""The calls that one of many queues with a backlog gets at a time. The server's work for a claim of
one job is almost that for eight. More would let a single queue take too many slots at once."""


@dataclass(slots=True)
class Capacity:
    """What a worker can take on at one moment. The numbers count handler calls."""

    calls: int
    """The calls to claim for, including prefetch. Those that wait or are owed are deducted."""
    idle_slots: int
    waiting: int = 0
    """The prefetched calls that will take the next idle slots, unless those are held."""
    prefetch: int = 0
    may_hold: bool = True
    """False while the prefetched calls precede the owed ones, because they have waited long."""

    # These apply only to queues with transactional tasks.
    transactional_calls: int = 0
    """Like `calls`, but for the free transactions and the prefetch of transactional tasks."""
    free_transactions: int = 0
    waiting_transactional: int = 0
    transactional_prefetch: int = 0
    mixed_prefetch: int = 0
    """The prefetch of the other tasks of these queues."""
    lacks_transactions: bool = False
    """Whether a slot is idle although a call waits, because no transaction is free."""

    def claimable_at(self, poller: QueuePoller) -> float:
        """Return the monotonic time from which the queue can get some of `calls`."""
        if poller.capacity <= 0:
            return math.inf
        if poller.transactional == "none" or self.transactional_calls > 0:
            return -math.inf
        return self._plain_claim_at(poller)

    def _plain_claim_at(self, poller: QueuePoller) -> float:
        """Return from when a mixed queue may be claimed for jobs that need no transaction."""
        lacks_one = self.lacks_transactions and poller.waiting_transactional
        if poller.transactional == "all" or lacks_one:
            return math.inf
        return poller.plain_claim_at

    def shares(
        self, pollers: Sequence[QueuePoller], now: float, *, combine: bool
    ) -> dict[QueuePoller, int]:
        """Return the number of calls to claim from each queue that gets any.

        With `combine`, fewer of the queues that have a backlog get more calls each.
        """
        shares = by_weight(pollers, self.calls, lambda one: combine and self._can_combine(one))
        sharing = [one for one in shares if one.transactional != "none"]
        if sum(shares[one] for one in sharing) > self.transactional_calls:
            allowed = by_weight(sharing, self.transactional_calls)
            for one in sharing:
                most = allowed.get(one, 0)
                if self._plain_claim_at(one) <= now:
                    # Only a claim shows whether the next job needs a transaction.
                    most = max(most + self.mixed_prefetch, 1)
                shares[one] = min(shares[one], most)
        return {poller: calls for poller, calls in shares.items() if calls}

    def _can_combine(self, poller: QueuePoller) -> bool:
        """Return whether the queue can use `COMBINED_CALLS`. Otherwise it would lose its share."""
        return (
            poller.policy.answer.has_backlog
            and not poller.uncombined_claims
            and poller.capacity >= COMBINED_CALLS
            # The claim of a batch is large already, and `MAX_CLAIM_SIZE` could cut that of several.
            and poller.consumer.size == 1
            and (poller.transactional == "none" or self.transactional_calls >= self.calls)
        )

    def most_owed(self, poller: QueuePoller) -> int:
        """Return the limit on a queue's owed calls: as many as it could have prefetched."""
        if not poller.policy.answer.has_backlog:
            # Its limit may allow only one job, or it may have no more. Each held slot would then be
            # idle during the claim.
            return 1
        most = self.idle_slots + self.prefetch
        if poller.transactional != "none":
            prefetch = self.transactional_prefetch + self.mixed_prefetch
            most = min(most, self.free_transactions + prefetch)
        return int(min(max(most, 1), poller.capacity))

    def can_start(self, poller: QueuePoller) -> bool:
        """Return whether a held slot is idle, with a transaction if the queue may need one."""
        has_transaction = poller.transactional == "none" or self.free_transactions > 0
        return self.may_hold and self.idle_slots > 0 and has_transaction

    def sizes(
        self, owed: Mapping[QueuePoller, int], shares: Mapping[QueuePoller, int]
    ) -> dict[QueuePoller, Size]:
        """Divide the idle slots and the free transactions among the claims.

        The queues that are `owed` calls come first, and then the calls that are waiting already.
        """
        sizes = {}
        slots, transactions = self.idle_slots, self.free_transactions

        def take(poller: QueuePoller, wanted: int) -> int:
            nonlocal slots, transactions
            taken = max(min(wanted, slots), 0)
            if poller.transactional != "none":
                taken = max(min(taken, transactions), 0)
                transactions -= taken
            slots -= taken
            return taken

        for poller in sorted(owed, key=owed.__getitem__, reverse=True):
            if self.may_hold and (at_once := take(poller, owed[poller])):
                sizes[poller] = Size(owed[poller], at_once)
        slots -= self.waiting
        transactions -= self.waiting_transactional
        idle_part = min(slots / (sum(shares.values()) or 1), 1)
        for poller, calls in shares.items():
            sizes[poller] = Size(calls, take(poller, math.ceil(calls * idle_part)))
        return sizes


class Size(NamedTuple):
    """The calls of one claim, and how many of them can start at once."""

    calls: int
    at_once: int


def by_weight(
    pollers: Sequence[QueuePoller],
    calls: int,
    can_combine: Callable[[QueuePoller], bool] = lambda _: False,
) -> dict[QueuePoller, int]:
    """Divide calls by the queues' weights, within their limits."""
    if not pollers or calls <= 0:
        return {}
    total = sum(poller.consumer.weight for poller in pollers)
    exact = {poller: calls * poller.consumer.weight / total for poller in pollers}
    shares = Counter({poller: int(share) for poller, share in exact.items()})
    # Assign the remainder at random, which is fair on average and needs no state.
    if rest := calls - sum(shares.values()):
        fractions = [exact[poller] - shares[poller] for poller in pollers]
        drawn = random.choices(pollers, fractions, k=rest)  # noqa: S311
        shares.update(_combined(drawn, can_combine))
    return {poller: int(min(count, poller.capacity)) for poller, count in shares.items() if count}


def _combined(
    drawn: Sequence[QueuePoller], can_combine: Callable[[QueuePoller], bool]
) -> list[QueuePoller]:
    """Return a queue for each draw, so that fewer queues get the same number of calls.

    The draws that can be combined are split into sets of `COMBINED_CALLS`. A whole set goes to the
    queue of its first draw, which is random, so the average shares do not change.
    """
    single: list[QueuePoller] = []
    combined: list[QueuePoller] = []
    for one in drawn:
        (combined if can_combine(one) else single).append(one)
    return single + [combined[i - i % COMBINED_CALLS] for i in range(len(combined))]
