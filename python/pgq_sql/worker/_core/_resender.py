"""Finds the settlements that have made an exchange fail, so that they delay no other job."""

from __future__ import annotations

import logging
import math
import threading
import time
from collections import deque
from functools import partial

from .._job._results import log_dropped_result
from .._job._settlements import Settlement
from .._runtime._failures import new_thread
from .._runtime._log import log, log_job
from .._runtime._outage import CAUSE_WINDOW, one_line
from .._runtime._watchdog import Bell
from ._access import MIN_LOCK_TIMEOUT, DatabaseAccess
from ._exchange import Exchange
from ._leases import RENEW_BY, Leases
from ._messages import Cause, ExchangeFailure
from ._session import OpenSession

MAX_REJECTIONS = 3
"""The number of times a settlement may fail before its lease is left to expire."""
MAX_WAITERS = 4
"""The number of connections on which locked settlements may wait."""
WAIT_PAUSE = 0.5
"""Seconds after a failed wait, such as for lack of a connection, until the next."""
BORROW_BEFORE = 3.0
"""Seconds before the end of its lease from which a settlement may wait on a pooled connection."""


class Resender:
    """Resends the halves of a failed batch in its own thread, until a single settlement fails.

    Locked settlements then wait in one statement, on a connection of their own. A new statement
    might come too late, because the lock can also block their renewals.

    Only the dispatcher calls the public methods, and it concludes the claims, so it cannot end
    before it has counted them.
    """

    def __init__(
        self, access: DatabaseAccess, exchange: Exchange, leases: Leases, bell: Bell
    ) -> None:
        self._access, self._exchange, self._leases, self._bell = access, exchange, leases, bell
        self.pending: set[Settlement] = set()
        """The settlements that have been added, and that `take_finished` has not returned."""
        self.finished: deque[tuple[Settlement, str | None]] = deque()
        """Settlements with their responses, or with None if the database was unavailable."""
        self._lock = threading.Lock()
        self._batches: list[list[Settlement]] = []
        self._locked: list[Settlement] = []
        self._waiters = 0
        self._running = self._closed = False
        self._warned_at = -math.inf

    def add(self, settlements: list[Settlement]) -> None:
        """Take over the settlements of a failed exchange."""
        self.pending.update(settlements)
        self._continue([settlements])

    def take_finished(self) -> dict[Settlement, str | None]:
        """Remove and return the entries of `finished`."""
        taken = dict([self.finished.popleft() for _ in range(len(self.finished))])
        self.pending.difference_update(taken)
        return taken

    def close(self) -> None:
        """Send nothing further. Closing the watchdog aborts a call that is in progress."""
        self._closed = True

    def _continue(self, batches: list[list[Settlement]]) -> None:
        with self._lock:
            self._batches += batches
            if not self._running:
                self._running = True
                new_thread(self._run, "pgq-resender", self._access.watchdog.fail).start()

    def _run(self) -> None:
        while batches := self._take_batches():
            locked = self._send_halves(batches, MIN_LOCK_TIMEOUT)
            if locked:
                # Most locks end in milliseconds. A settlement that has met such a lock must not
                # wait in one statement with another whose lock lasts, so try each for longer first.
                share = max(self._access.timings.lock_timeout / len(locked), MIN_LOCK_TIMEOUT)
                self._locked += self._send_halves([[one] for one in locked], share)

    def _send_halves(
        self, batches: list[list[Settlement]], lock_timeout: float
    ) -> list[Settlement]:
        """Send the batches, and the halves of those that fail. Return the locked settlements."""
        unsent, locked = deque(batches), []
        while unsent and not self._closed:
            batch = unsent.popleft()
            failure = self._send(batch, lock_timeout, self._access.session)
            if failure is None or self._closed:
                continue
            settlements = failure.settlements
            if failure.cause is Cause.UNAVAILABLE:
                self.finished += [(one, None) for one in settlements]
            elif len(batch) > 1:
                middle = len(settlements) // 2
                unsent.extendleft(filter(None, [settlements[middle:], settlements[:middle]]))
            elif failure.cause is Cause.LOCKED:
                locked += settlements
            elif self._count_rejection(settlements[0], one_line(failure.error)):
                unsent.appendleft(settlements)
            self._bell.ring()
        return locked

    def _take_batches(self) -> list[list[Settlement]]:
        """Return the batches to resend. If none is left, let the locked settlements wait."""
        with self._lock:
            if self._batches and not self._closed:
                batches, self._batches = self._batches, []
                return batches
            if self._locked and self._waiters < MAX_WAITERS and not self._closed:
                wait = partial(self._wait_for_lock, self._locked)
                self._locked, self._waiters = [], self._waiters + 1
                new_thread(wait, "pgq-locked", self._access.watchdog.fail).start()
            self._running = False
            return []

    def _wait_for_lock(self, batch: list[Settlement]) -> None:
        failure = self._send(batch, 0, self._access.long_session)
        if failure and failure.cause is Cause.UNAVAILABLE and not self._closed:
            failure = self._wait_without_own_connection(failure)
        if failure and not self._closed:
            time.sleep(WAIT_PAUSE)
        with self._lock:
            self._waiters -= 1
        self._continue([failure.settlements] if failure else [])

    def _wait_without_own_connection(self, failure: ExchangeFailure) -> ExchangeFailure | None:
        if time.monotonic() - self._warned_at >= CAUSE_WINDOW:
            self._warned_at = time.monotonic()
            log.warning("no connection to wait for a locked job: %s", one_line(failure.error))
        if seconds := self._time_to_borrow(failure.settlements):
            return self._send(failure.settlements, seconds, self._access.session)
        return failure

    def _time_to_borrow(self, batch: list[Settlement]) -> float:
        """Return the seconds for which the batch should now wait on a pooled connection, or 0.

        That may be the only connection, so claims wait too. Short statements suffice until a lease
        is about to end. The wait must end before another job's renewal and the call timeout.
        """
        now, jobs = time.monotonic(), [one.job for one in batch]
        longest = self._access.timings.call_timeout * 0.8
        until = min(self._leases.next_call(without=jobs), now + longest)
        for claim in (job._claim for job in jobs):
            # A lease that can be renewed never comes so close to its end.
            margin = min(BORROW_BEFORE, claim.length * (1 - RENEW_BY))
            if now < claim.expires_at < min(now + margin, until):
                return until - now
        return 0

    def _send(
        self, batch: list[Settlement], lock_timeout: float, open_session: OpenSession
    ) -> ExchangeFailure | None:
        reply = self._exchange.send(batch, [], lock_timeout, open_session)
        if reply.responses:
            self.finished += reply.responses.items()
            self._bell.ring()
        return reply.failure if reply.failure and reply.failure.settlements else None

    def _count_rejection(self, settlement: Settlement, reason: str) -> bool:
        """Return whether to send the settlement again. Otherwise, finish it as lost."""
        settlement.rejections += 1
        if settlement.rejections == MAX_REJECTIONS and settlement.result is not None:
            log_dropped_result(settlement.job, reason)  # it may be the cause
            settlement.result, settlement.rejections = None, 0
        if settlement.rejections < MAX_REJECTIONS:
            return True
        log_job(logging.ERROR, settlement.job, "cannot %s: %s", settlement.verb, reason)
        settlement.logged = "lost"
        self.finished.append((settlement, "lost"))
        return False
