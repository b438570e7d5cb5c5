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
    """A transaction, from its wait to its end."""

    queue: str
    counts: Callable[[], bool]
    """Returns whether the open transaction still counts towards the limit."""
    wakeup: Future[None] | None = None


class TransactionSlots:
    """Serves requests in their order. Any thread or event loop may use it.

    It calls `wait_ended` when the last waiting request of a queue has stopped waiting.
    """

    def __init__(self, wait_ended: Callable[[], object]) -> None:
        self._wait_ended = wait_ended
        self.reset_in_child()
        _fork.register(self)

    def reset_in_child(self) -> None:
        # The garbage collector can end a transaction in a thread that holds this lock.
        self._lock = threading.RLock()
        self._served: set[SlotRequest] = set()
        self._waiting: dict[SlotRequest, None] = {}
        self._waiting_by_queue: Counter[str] = Counter()

    def __contains__(self, request: object) -> bool:
        return request in self._served

    def is_awaited(self, queue: str) -> bool:
        """Return whether a job of this queue is waiting for a slot."""
        return self._waiting_by_queue.get(queue, 0) > 0

    def acquire(self, request: SlotRequest) -> Future[None] | None:
        """Return None if the request has got a slot, or else a future that says when to retry."""
        with self._lock:
            if request is not next(iter(self._waiting), request) or self._is_full():
                self._waiting_by_queue[request.queue] += request not in self._waiting
                self._waiting[request] = None
                request.wakeup = Future()
                return request.wakeup
            self._served.add(request)
            self._end_wait(request)
            return None

    def release(self, request: SlotRequest) -> None:
        """Forget a request, whether it has a slot or is waiting."""
        with self._lock:
            self._served.discard(request)
            self._end_wait(request)

    def _is_full(self) -> bool:
        if len(self._served) < MAX_TRANSACTIONS:
            return False
        return sum(one.counts() for one in self._served.copy()) >= MAX_TRANSACTIONS

    def _end_wait(self, request: SlotRequest) -> None:
        """Remove a request from those that wait, and wake the first of the others."""
        if request in self._waiting:
            del self._waiting[request]
            self._waiting_by_queue[request.queue] -= 1
            if not self.is_awaited(request.queue):
                self._wait_ended()
        first = next(iter(self._waiting), None)
        if first is not None and first.wakeup is not None:
            wakeup, first.wakeup = first.wakeup, None
            wakeup.set_result(None)
