"""Keeps the handler calls that have not started, and decides when they start."""

from __future__ import annotations

import itertools
import math
from collections import deque
from collections.abc import Mapping, Sequence

from .._job._transaction_wait import slot_request
from .._runners._call import HandlerCall
from .._runtime._transaction_slots import TransactionSlots
from ._allocation import Capacity
from ._poller import QueuePoller
from ._prefetch import Prefetch


def has_last_attempt(call: HandlerCall) -> bool:
    """Return whether a crash would dead-letter one of the call's jobs."""
    for job in call.jobs:  # noqa: SIM110 (a generator is slower, and this runs for each job)
        if job.attempt >= job.max_attempts:
            return True
    return False


class WaitingCalls:
    """The calls start in claim order, but those that lack a transaction do not delay the others.

    Callers hold the lock of `HandlerCalls`. `idle` is the number of slots without a running call.
    """

    def __init__(self, transactions: TransactionSlots, prefetch: Prefetch, max_wait: float) -> None:
        self._transactions, self._prefetch, self._max_wait = transactions, prefetch, max_wait
        self._admitted: deque[HandlerCall] = deque()
        """The calls that have an idle slot and, if they need one, a transaction."""
        self._plain: deque[HandlerCall] = deque()
        self.transactional: deque[HandlerCall] = deque()
        self._lines = self._admitted, self._plain, self.transactional
        self._numbers = itertools.count()
        self._owed_plain = self._owed_transactional = 0
        self.owes = False
        """Whether a queue with a rate is owed calls."""
        self.is_holding = False
        """Whether the slots and transactions for those calls are kept from the prefetched ones."""
        # The number of calls that may wait. `take_all` sets it to 1, and each `take` adds 1. A
        # worker whose event loop is blocked takes no calls, and therefore stops claiming.
        self._window = math.inf

    def __len__(self) -> int:
        return len(self._admitted) + len(self._plain) + len(self.transactional)

    # How many calls to claim

    @property
    def room(self) -> float:
        """The number of additional calls that the window allows."""
        return self._window - len(self)

    def wanted(self, idle: int) -> int:
        """Return the number of calls to claim, including prefetch."""
        needing = len(self) - self._lacking(idle)
        owed = self._owed_plain + self._owed_transactional
        wanted = idle + self._prefetch.ahead(self._prefetch.calls) - needing - owed
        return int(min(wanted, self._window - needing))

    def needing_slots(self, idle: int) -> int:
        """Return the number of waiting calls that would start if they had a slot."""
        return len(self) - min(self._lacking(idle), len(self.transactional))

    def _lacking(self, idle: int) -> int:
        """Return how many waiting or owed calls lack a transaction, and so need no slot yet."""
        needed = len(self.transactional) + self._owed_transactional
        if not needed or (free := self._transactions.free) >= idle:
            return 0
        return max(needed - free, 0)

    def _has_late_call(self, now: float) -> bool:
        """Return whether a call that could start has used up half of its wait."""
        lines = [self._plain, self.transactional] if self._transactions.free else [self._plain]
        return any(line and line[0].start_by - now < self._max_wait / 2 for line in lines)

    def capacity(self, idle: int, wanted: int, now: float, *, is_sending: bool) -> Capacity:
        """Return what the worker can claim for. `is_sending` says that a call is due anyway."""
        prefetch, free = self._prefetch, self._transactions.free
        needing, lacking = self.needing_slots(idle), self._lacking(idle)
        unreserved, ahead = len(self.transactional), prefetch.ahead(prefetch.transactional)
        transactional = free + ahead - unreserved - self._owed_transactional
        return Capacity(
            # Small claims are expensive, so wait until half of the prefetched calls have started.
            calls=wanted if is_sending or idle > needing or wanted >= needing else 0,
            idle_slots=int(min(idle, self._window)) - len(self._admitted),
            waiting=needing - len(self._admitted),
            prefetch=prefetch.ahead(prefetch.calls),
            # Otherwise a queue with a high weight would be owed calls for as long as it has jobs.
            may_hold=not (self.owes and self._has_late_call(now)),
            transactional_calls=transactional if transactional >= min(unreserved, lacking) else 0,
            free_transactions=free,
            waiting_transactional=unreserved,
            transactional_prefetch=ahead,
            mixed_prefetch=prefetch.ahead(prefetch.mixed),
            lacks_transactions=lacking > 0,
        )

    # Which calls may start

    def hold(self, owed: Mapping[QueuePoller, int], may_hold: bool) -> None:
        """Record the owed calls. With `may_hold`, keep the next free slots for them."""
        self._owed_plain = sum(n for poller, n in owed.items() if poller.transactional == "none")
        self._owed_transactional = sum(owed.values()) - self._owed_plain
        self.owes, self.is_holding = bool(owed), bool(owed) and may_hold

    def add(
        self, calls: Sequence[HandlerCall], idle: int, now: float, *, at_once: bool
    ) -> list[HandlerCall]:
        """Add the calls of a claim, and return those that can neither start nor wait.

        With `at_once`, they were claimed for idle slots, and so precede the prefetched calls. A
        last attempt always does, because a crash would dead-letter it while it waits.
        """
        last = set(filter(has_last_attempt, calls))
        if last and len(calls) <= idle - len(self):
            at_once = True  # there is no need to change their order
        start_by, refused = now + self._max_wait, []
        for call in calls:
            call.start_by, call.number = start_by, next(self._numbers)
            is_last = call in last
            if (at_once or is_last) and len(self._admitted) < idle and self._reserve(call):
                self._admitted.append(call)
            elif is_last:
                refused.append(call)
            else:
                (self.transactional if call.is_transactional else self._plain).append(call)
        return refused

    def startable(self, idle: int, now: float) -> int:
        """Return the number of calls that `take` would return one after another."""
        admitted, plain, transactional = (
            len(line) if _is_in_time(line, now) else 0 for line in self._lines
        )
        if transactional:
            transactional = min(transactional, self._spare_transactions())
        return admitted + max(min(plain + transactional, self._spare_slots(idle) - admitted), 0)

    def take(self, idle: int, now: float) -> HandlerCall | None:
        """Remove and return the next call that may start, with its transaction reserved."""
        if _is_in_time(self._admitted, now):
            line = self._admitted
        elif self.is_holding and self._spare_slots(idle) <= 0:
            return None
        elif self.transactional and self._begins_transactional(now):
            line = self.transactional
        elif _is_in_time(self._plain, now):
            line = self._plain
        else:
            return None
        self._window += 1
        return line.popleft()

    def _begins_transactional(self, now: float) -> bool:
        """Return whether the first transactional call is next, and if so reserve its slot."""
        call = self.transactional[0]
        if _is_in_time(self._plain, now) and self._plain[0].number < call.number:
            return False
        return now < call.start_by and self._spare_transactions() > 0 and self._reserve(call)

    def _spare_slots(self, idle: int) -> int:
        if not self.is_holding:
            return idle
        # A slot would be held in vain while its call has no transaction.
        held = self._owed_transactional and min(self._owed_transactional, self._transactions.free)
        return idle - self._owed_plain - held

    def _spare_transactions(self) -> int:
        held = self._owed_transactional if self.is_holding else 0
        return max(self._transactions.free - held, 0)

    def _reserve(self, call: HandlerCall) -> bool:
        """Reserve the call's transaction if it needs one, and return whether it can start."""
        if call.is_transactional:
            request = slot_request(call.jobs)
            if not self._transactions.reserve(request):
                return False
            call.jobs[0]._state.reserved_slot = request
        return True

    # Which calls to return

    @property
    def deadline(self) -> float:
        """The monotonic time by which the first call must start."""
        return min([line[0].start_by for line in self._lines if line], default=math.inf)

    def take_overdue(self, now: float) -> list[HandlerCall]:
        """Remove and return the overdue calls, and the others that wait for the same thing."""
        if now < self.deadline:
            return []
        others = (line for line in (self._admitted, self._plain) if line)
        if self._spare_transactions() or not all(_is_in_time(line, now) for line in others):
            return self.take_all()
        self._prefetch.transactional.reset()
        calls = list(self.transactional)
        self.transactional.clear()
        return calls

    def take_all(self) -> list[HandlerCall]:
        """Remove and return all calls, because the handlers cannot start them."""
        calls = [call for line in self._lines for call in line]
        for line in self._lines:
            line.clear()
        for rate in self._prefetch.rates:
            rate.reset()
        self._window = 1
        return calls


def _is_in_time(line: deque[HandlerCall], now: float) -> bool:
    """An overdue call never starts, even while the dispatcher is too busy to return it."""
    return bool(line) and now < line[0].start_by
