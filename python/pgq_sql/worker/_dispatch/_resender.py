"""Finds the settlements that have made an exchange fail, so that they delay no other job."""

from __future__ import annotations

import logging
import threading
import time
from collections import deque

from .._database._access import DatabaseAccess
from .._database._exchange import Exchange
from .._database._messages import Cause, Failure
from .._handlers._settlements import Settlement
from .._job._results import log_dropped_result
from .._runtime._failures import new_thread
from .._runtime._log import log_job
from .._runtime._outage import one_line
from .._runtime._watchdog import Bell

MAX_REJECTIONS = 3
"""The number of times a settlement may fail before its lease is left to expire."""
LOCKED_PAUSE = 0.05
"""Seconds between two waits for a lock, in which other threads can borrow the connection."""


class Resender:
    """Resends the halves of a failed batch in its own thread, until a single settlement fails.

    One that is locked is sent again until the other transaction ends. Only the dispatcher calls
    the public methods, and it concludes the claims, so it cannot end before it has counted them.
    """

    def __init__(self, access: DatabaseAccess, exchange: Exchange, bell: Bell) -> None:
        self._access, self._exchange, self._bell = access, exchange, bell
        self.pending: set[Settlement] = set()
        """The settlements that have been added, and that `take_finished` has not returned."""
        self.finished: deque[tuple[Settlement, str | None]] = deque()
        """Settlements with their responses, or with None if the database was unavailable."""
        self._lock = threading.Lock()
        # New batches go first, and locked settlements take turns behind them.
        self._batches: deque[list[Settlement]] = deque()
        self._running = self._closed = False

    def add(self, settlements: list[Settlement]) -> None:
        """Take over the settlements of a failed exchange."""
        self.pending.update(settlements)
        with self._lock:
            self._batches.appendleft(settlements)
            if not self._running:
                new_thread(self._run, "pgq-resender", self._access.watchdog.fail).start()
                self._running = True

    def take_finished(self) -> dict[Settlement, str | None]:
        """Remove and return the entries of `finished`."""
        taken = dict([self.finished.popleft() for _ in range(len(self.finished))])
        self.pending.difference_update(taken)
        return taken

    def close(self) -> None:
        """Send nothing further. Closing the watchdog aborts a call that is in progress."""
        self._closed = True

    def _run(self) -> None:
        timings = self._access.timings
        while True:
            with self._lock:
                if self._closed or not self._batches:
                    self._running = False
                    return
                batch = self._batches.popleft()
            # A rejection may have come from a `statement_timeout` that is shorter than the wait.
            waits_long = len(batch) == 1 and not batch[0].rejections
            lock_timeout = timings.single_lock_timeout if waits_long else timings.lock_timeout
            reply = self._exchange.send(batch, [], lock_timeout)
            self.finished += reply.responses.items()
            if reply.failure and reply.failure.settlements and not self._closed:
                self._recover(reply.failure, is_isolated=len(batch) == 1)
            self._bell.ring()

    def _recover(self, failure: Failure, is_isolated: bool) -> None:
        settlements = failure.settlements
        if failure.cause is Cause.UNAVAILABLE:
            self.finished += [(one, None) for one in settlements]
        elif not is_isolated:
            middle = len(settlements) // 2
            self._batches.extendleft(filter(None, [settlements[middle:], settlements[:middle]]))
        elif failure.cause is Cause.LOCKED:
            self._batches.append(settlements)
            time.sleep(LOCKED_PAUSE)
        else:
            self._reject(settlements[0], one_line(failure.error))

    def _reject(self, settlement: Settlement, reason: str) -> None:
        settlement.rejections += 1
        if settlement.rejections == MAX_REJECTIONS and settlement.result is not None:
            log_dropped_result(settlement.job, reason)  # it may be the cause
            settlement.result, settlement.rejections = None, 0
        if settlement.rejections < MAX_REJECTIONS:
            self._batches.appendleft([settlement])
            return
        log_job(logging.ERROR, settlement.job, "cannot %s: %s", settlement.verb, reason)
        settlement.logged = "lost"
        self.finished.append((settlement, "lost"))
