"""Finds the settlements that have made an exchange fail, so that they delay no other job."""

from __future__ import annotations

import logging
import threading
import time
from collections import deque
from collections.abc import Callable

from .._database._access import DatabaseAccess
from .._database._exchange import Exchange
from .._database._messages import Cause, Failure
from .._handlers._settlements import Settlement
from .._job._results import log_dropped_result
from .._runtime._failures import new_thread
from .._runtime._log import log_job
from .._runtime._outage import one_line

MAX_REJECTIONS = 3
"""The number of times a settlement may fail before its lease is left to expire."""
LOCKED_PAUSE = 0.05
"""Seconds between two waits for a lock, in which other threads can borrow the connection."""


class Resender:
    """Resends the halves of a failed batch in its own thread, until a single settlement fails.

    One that is locked is sent again until the other transaction ends. `conclude` receives the
    responses, and `give_back` the settlements that found the database unavailable.
    """

    def __init__(
        self,
        access: DatabaseAccess,
        exchange: Exchange,
        conclude: Callable[[dict[Settlement, str]], None],
        give_back: Callable[[list[Settlement]], None],
    ) -> None:
        self._access, self._exchange = access, exchange
        self._conclude, self._give_back = conclude, give_back
        self._lock = threading.Lock()
        # New batches go first, and locked settlements take turns behind them.
        self._batches: deque[list[Settlement]] = deque()
        self._sending: list[Settlement] = []
        self._running = self._closed = False

    def add(self, settlements: list[Settlement]) -> None:
        """Take over the settlements of a failed exchange."""
        with self._lock:
            self._batches.appendleft(settlements)
            if not self._running:
                new_thread(self._run, "pgq-resender", self._access.watchdog.fail).start()
                self._running = True

    def pending(self) -> list[Settlement]:
        """Return the settlements that have no response yet."""
        if not self._running:
            return []
        with self._lock:
            held = [one for batch in (self._sending, *self._batches) for one in batch]
        return [one for one in held if one.job._claim.needs_settlement or one.pause is not None]

    def close(self) -> None:
        """Send nothing further. Closing the watchdog aborts a call that is in progress."""
        self._closed = True

    def _run(self) -> None:
        timings = self._access.timings
        while True:
            with self._lock:
                if self._closed or not self._batches:
                    self._sending, self._running = [], False
                    return
                self._sending = batch = self._batches.popleft()
            # A rejection may have come from a `statement_timeout` that is shorter than the wait.
            waits_long = len(batch) == 1 and not batch[0].rejections
            lock_timeout = timings.single_lock_timeout if waits_long else timings.lock_timeout
            reply = self._exchange.send(batch, [], lock_timeout)
            if not self._closed:
                self._conclude(reply.responses)
                if reply.failure and reply.failure.settlements:
                    self._recover(reply.failure, is_isolated=len(batch) == 1)

    def _recover(self, failure: Failure, is_isolated: bool) -> None:
        settlements = failure.settlements
        if failure.cause is Cause.UNAVAILABLE:
            self._give_back(settlements)
        elif not is_isolated:
            middle = len(settlements) // 2
            with self._lock:
                self._batches.extendleft(filter(None, [settlements[middle:], settlements[:middle]]))
        elif failure.cause is Cause.LOCKED:
            with self._lock:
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
            self.add([settlement])
            return
        log_job(logging.ERROR, settlement.job, "cannot %s: %s", settlement.verb, reason)
        settlement.logged = "lost"
        self._conclude({settlement: "lost"})
