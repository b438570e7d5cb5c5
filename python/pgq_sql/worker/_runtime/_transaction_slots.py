"""Limits the number of transactions that the handlers of one worker have open. There is no I/O."""

from __future__ import annotations

import threading
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass

from ..._db import _fork

MAX_TRANSACTIONS = 20
"""A fifth of the connections of a default server."""


@dataclass(slots=True, eq=False)
class SlotRequest:
    """A transaction, from its wait to its end."""

    counts: Callable[[], bool]
    """Returns whether the open transaction still counts towards the limit."""
    wakeup: Future[None] | None = None


class TransactionSlots:
    """Serves requests in their order. Any thread or event loop may use it."""

    def __init__(self) -> None:
        self.reset_in_child()
        _fork.register(self)

    def reset_in_child(self) -> None:
        # The garbage collector can end a transaction in a thread that holds this lock.
        self._lock = threading.RLock()
        self._served: set[SlotRequest] = set()
        self._waiting: dict[SlotRequest, None] = {}

    def __contains__(self, request: object) -> bool:
        return request in self._served

    def acquire(self, request: SlotRequest) -> Future[None] | None:
        """Return None if the request has got a slot, or else a future that says when to retry."""
        with self._lock:
            self._waiting.setdefault(request)
            if request is not next(iter(self._waiting)) or self._is_full():
                request.wakeup = Future()
                return request.wakeup
            del self._waiting[request]
            self._served.add(request)
            self._wake_first()
            return None

    def release(self, request: SlotRequest) -> None:
        """Forget a request, whether it has a slot or is waiting."""
        with self._lock:
            self._served.discard(request)
            self._waiting.pop(request, None)
            self._wake_first()

    def _is_full(self) -> bool:
        if len(self._served) < MAX_TRANSACTIONS:
            return False
        return sum(one.counts() for one in self._served.copy()) >= MAX_TRANSACTIONS

    def _wake_first(self) -> None:
        first = next(iter(self._waiting), None)
        if first is not None and first.wakeup is not None:
            wakeup, first.wakeup = first.wakeup, None
            wakeup.set_result(None)
