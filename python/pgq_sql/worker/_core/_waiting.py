"""Keeps the handler calls that have not started, and decides when they start."""

from __future__ import annotations

import itertools
import math
from collections import deque
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress

from .._job._transaction_wait import slot_request
from .._runners._call import HandlerCall
from .._runtime._transaction_slots import TransactionSlots
from ._allocation import Capacity
from ._poller import QueuePoller
from ._prefetch import Prefetch


class WaitingCalls:
    """The calls start in claim order, but those that lack a transaction do not delay the others.

    Callers hold the lock of `HandlerCalls`, unless a method says otherwise. `idle` is the number of
    slots without a running call.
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
        """Whether a queue that is not prefetched is owed calls."""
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
        return self._window - len(self._admitted) - len(self._plain) - len(self.transactional)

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
        return min(map(_deadline, lines)) - now < self._max_wait / 2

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

    def stamp(self, calls: Sequence[HandlerCall], now: float) -> None:
        """Give the calls of a claim their order and their deadline. This needs no lock."""
        start_by = now + self._max_wait
        for call, number in zip(calls, self._numbers, strict=False):
            call.start_by, call.number = start_by, number

    def add(
        self, calls: Sequence[HandlerCall], last: Collection[HandlerCall], idle: int, at_once: bool
    ) -> list[HandlerCall]:
        """Add the calls of a claim, and return those that can neither start nor wait.

        With `at_once`, they were claimed for idle slots, and so precede the prefetched calls. Those
        with a `last` attempt always do, because a crash would dead-letter it while it waits.
        """
        if last and len(calls) <= idle - len(self):
            at_once = True  # there is no need to change their order
        refused: list[HandlerCall] = []
        waiting: list[HandlerCall] = []
        for call in calls:
            is_last = call in last
            if (at_once or is_last) and len(self._admitted) < idle and self._reserve(call):
                self._admitted.append(call)
            else:
                (refused if is_last else waiting).append(call)
        # These come second, because `take_plain` could give them the idle slots at any moment.
        for call in waiting:
            (self.transactional if call.is_transactional else self._plain).append(call)
        return refused

    def startable(self, idle: int, now: float) -> int:
        """Return how many calls `take` would return one after another. This needs no lock."""
        count = len(self._plain) if _is_in_time(self._plain, now) else 0
        if self.transactional and _is_in_time(self.transactional, now):
            count += min(len(self.transactional), self._spare_transactions())
        admitted = len(self._admitted) if self._admitted and _is_in_time(self._admitted, now) else 0
        if self.is_holding:
            count = max(min(count, self._spare_slots(idle) - admitted), 0)
        return admitted + count

    def take_plain(self, now: float) -> HandlerCall | None:
        """Like `take` while only plain calls wait, and otherwise return None. This needs no lock.

        Handler threads that contend for the lock run up to a third fewer quick jobs.
        """
        if self._admitted or self.transactional or self.owes:
            return None
        return self._pop(self._plain, now)

    def take(self, idle: int, now: float) -> HandlerCall | None:
        """Remove and return the next call that may start, with its transaction reserved."""
        if self._admitted and (call := self._pop(self._admitted, now)):
            return call
        if self.is_holding and self._spare_slots(idle) <= 0:
            return None
        if self.transactional and self._begins_transactional(now):
            return self._pop(self.transactional, now)
        return self._pop(self._plain, now)

    def _pop(self, line: deque[HandlerCall], now: float) -> HandlerCall | None:
        try:
            # An overdue call never starts, even while the dispatcher is too busy to return it.
            if now >= line[0].start_by:
                return None
            call = line.popleft()
        except IndexError:
            return None
        self._window += 1
        return call

    def _begins_transactional(self, now: float) -> bool:
        """Return whether the first transactional call is next, and if so reserve its slot."""
        call = self.transactional[0]
        with suppress(IndexError):
            if (other := self._plain[0]).number < call.number and now < other.start_by:
                return False
        return now < call.start_by and self._spare_transactions() > 0 and self._reserve(call)

    def _spare_slots(self, idle: int) -> int:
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
        """The monotonic time by which the first call must start. This needs no lock."""
        return min(map(_deadline, self._lines))

    def take_overdue(self, now: float) -> list[HandlerCall]:
        """Remove and return the overdue calls, and the others that wait for the same thing."""
        if now < self.deadline:
            return []  # they have just started
        others = min(_deadline(self._admitted), _deadline(self._plain))
        # If only transactional calls wait although they could begin, the slots are too few.
        if others <= now or (others == math.inf and self._spare_transactions()):
            return self.take_all()
        self._prefetch.transactional.reset()
        calls = list(self.transactional)
        self.transactional.clear()
        return calls

    def take_all(self) -> list[HandlerCall]:
        """Remove and return all calls, because the handlers cannot start them."""
        calls = []
        for line in self._lines:
            with suppress(IndexError):
                while True:  # `take_plain` may be removing calls too
                    calls.append(line.popleft())
        for rate in self._prefetch.rates:
            rate.reset()
        self._window = 1
        return calls


def _deadline(line: deque[HandlerCall]) -> float:
    try:
        return line[0].start_by
    except IndexError:
        return math.inf


def _is_in_time(line: deque[HandlerCall], now: float) -> bool:
    return now < _deadline(line)
