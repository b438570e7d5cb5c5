"""The set of queues that a worker polls."""

from __future__ import annotations

import time
from collections.abc import Mapping
from itertools import islice

from .._database._requests import ClaimRequest
from .._handlers._consumers import AnyConsumer, is_pattern
from .._options import Options
from ._polling import QueuePoller, allocate

MAX_WATCHED_MATCHES = 200
"""The number of queues found by patterns that the listener watches. Each needs a server lock."""


class Queues(dict[str, QueuePoller]):
    """The pollers of the named queues, the patterns, and the queues that the patterns match.

    The dispatcher changes it under the lock of `HandlerCalls`.
    """

    def __init__(self, consumers: Mapping[str, AnyConsumer], options: Options) -> None:
        self._consumers = consumers
        self._poll_interval = options.poll_interval.total_seconds()
        self._first_pause = options.timings.first_poll_pause
        for name in consumers:
            self._add(name)
        self._patterns = set(filter(is_pattern, consumers))

    def _add(self, name: str) -> None:
        self[name] = QueuePoller(
            name, self._poll_interval, self._consumers[name], self._first_pause
        )

    def watched(self) -> frozenset[str]:
        """Return the queues that the listener should watch."""
        first = islice(self.values(), len(self._consumers) + MAX_WATCHED_MATCHES)
        return frozenset([poller.name for poller in first if poller.watched]) - self._patterns

    def plan(
        self, free: int, *, may_finish: bool, settling: bool, can_poll: bool
    ) -> list[ClaimRequest]:
        """Divide `free` slots among the queues that are due.

        A non-empty queue is also due along with settlements, which need a round trip anyway. If
        `can_poll`, patterns and empty queues share one call of `poll_queues` instead.
        """
        now = time.monotonic()
        due = [
            poller
            for poller in self.values()
            if (poller.poll_at() <= now or (settling and not poller.empty)) and poller.capacity > 0
        ]
        polled = {poller for poller in due if poller.name in self._patterns}
        if can_poll and len(self) > 1 and any(poller.quiet for poller in due):
            early = [poller for poller in self.values() if poller.early_poll <= now]
            polled.update(poller for poller in due + early if poller.quiet)
        requests = [ClaimRequest(poller, 0, with_due_time=True) for poller in polled] + [
            ClaimRequest(poller, jobs, may_finish or poller.needs_due_time)
            for poller, jobs in allocate([one for one in due if one not in polled], free).items()
        ]
        for request in requests:
            request.poller.begin_poll()
        return requests

    def record(self, request: ClaimRequest) -> None:
        """Schedule the next poll from the result of a request."""
        poller = request.poller
        if poller.name in self._patterns:
            for name in request.found:
                if name not in self:
                    self._add(name)
            poller.end_poll(0, more=False, with_due_time=True, due_in=None)
        elif request.n or (request.found and request.due_in != 0):
            poller.end_poll(len(request.jobs), request.more, request.with_due_time, request.due_in)
        else:
            poller.claim_now()  # if the queue is missing, the claim reports it

    def remove_dropped(self, poller: QueuePoller) -> bool:
        """Stop polling a missing queue if a pattern had found it, and return whether one had."""
        if poller.name in self._consumers:
            return False
        if not poller.running:
            del self[poller.name]
        return True
