"""Limits the number of transactions that the handlers of one worker have open. There is no I/O."""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass

from ..._db import _fork

MAX_TRANSACTIONS = 20
"""A fifth of the connections of a default server."""


@dataclass(slots=True, eq=False)
class SlotRequest:
    """A transaction, from its reservation or wait to its end."""

    queue: str
    counts: Callable[[], bool]
    """Returns whether the transaction still counts towards the limit."""
    is_reserved: bool = False
    wakeup: Future[None] | None = None


class TransactionSlots:
    """Any thread or event loop may use this object.

    The worker reserves the slot of a transactional task before the task starts. It cannot foresee
    other transactions, so their running handlers wait, and are served in their order.

    `freed` is called when the worker may be able to claim or start further jobs.
    """

    def __init__(self, freed: Callable[[], object]) -> None:
        self._freed = freed
        self.reset_in_child()
        _fork.register(self)

    def reset_in_child(self) -> None:
        # The garbage collector can end a transaction in a thread that holds this lock.
        self._lock = threading.RLock()
        self._served: set[SlotRequest] = set()
        self._counted: set[SlotRequest] = set()
        self._waiting: dict[SlotRequest, None] = {}
        self._waiting_by_queue: Counter[str] = Counter()
        self._is_shared = False
        self._was_full = False
        """Whether the limit was reached since no slot was in use. If not, nothing awaits one."""

    def __contains__(self, request: object) -> bool:
        return request in self._served

    @property
    def free(self) -> int:
        """The number of slots that can be reserved."""
        unused = MAX_TRANSACTIONS - len(self._counted)
        if self._waiting:
            unused -= min(len(self._waiting), self._left_for_waiting())
        return max(unused, 0)

    def is_awaited(self, queue: str | None = None) -> bool:
        """Return whether a running handler, of this queue or else of any, waits for a slot."""
        return bool(self._waiting if queue is None else self._waiting_by_queue.get(queue))

    def share(self, is_shared: bool) -> None:
        """Say whether transactional tasks need slots too. Waiting handlers then get only half."""
        if is_shared != self._is_shared:
            with self._lock:
                self._is_shared = is_shared
                self._wake_first()

    def reserve(self, request: SlotRequest) -> bool:
        """Give the request a slot if one is free, and return whether it has got one."""
        with self._lock:
            request.is_reserved = self.free > 0
            if request.is_reserved:
                self._serve(request)
            return request.is_reserved

    def acquire(self, request: SlotRequest) -> Future[None] | None:
        """Return None if the request has got a slot, or else a future that says when to retry."""
        with self._lock:
            is_first = request is next(iter(self._waiting), request)
            if is_first and len(self._counted) < MAX_TRANSACTIONS and self._left_for_waiting():
                self._serve(request)
                self._end_wait(request)
                return None
            self._waiting_by_queue[request.queue] += request not in self._waiting
            self._waiting[request] = None
            request.wakeup = Future()
            return request.wakeup

    def release(self, request: SlotRequest) -> None:
        """Forget a request, whether it has a slot or is waiting. This can be repeated."""
        with self._lock:
            self._served.discard(request)
            request.counts = bool  # the request can outlive its jobs in a context variable
            self._stop_counting(request)
            self._end_wait(request)

    def recount(self) -> None:
        """Free the slots of the transactions that no longer count."""
        with self._lock:
            for request in self._counted.copy():
                if not request.counts():
                    self._stop_counting(request)
            self._wake_first()

    def _left_for_waiting(self) -> int:
        """Return how many further slots the waiting handlers may get, if that many are unused."""
        if not self._is_shared:
            return MAX_TRANSACTIONS
        unforeseen = sum(not one.is_reserved for one in self._counted.copy())
        return max((MAX_TRANSACTIONS + 1) // 2 - unforeseen, 0)

    def _serve(self, request: SlotRequest) -> None:
        self._served.add(request)
        if request.counts():
            self._counted.add(request)
            self._was_full |= len(self._counted) >= MAX_TRANSACTIONS

    def _stop_counting(self, request: SlotRequest) -> None:
        if request in self._counted:
            self._counted.discard(request)
            if self._was_full:
                self._was_full = bool(self._counted)
                self._freed()

    def _end_wait(self, request: SlotRequest) -> None:
        """Remove a request from those that wait, and wake the first of the others."""
        if request in self._waiting:
            del self._waiting[request]
            self._waiting_by_queue[request.queue] -= 1
            if not self.is_awaited(request.queue):
                self._freed()
        self._wake_first()

    def _wake_first(self) -> None:
        first = next(iter(self._waiting), None)
        if first is not None and first.wakeup is not None:
            wakeup, first.wakeup = first.wakeup, None
            wakeup.set_result(None)
