"""Recovers from database errors while settling and claiming."""

from __future__ import annotations

import logging
import math
import time
from collections.abc import Sequence
from typing import Protocol

import psycopg

from ..._db._sessions import REFUSALS
from .._handlers._settlements import Settlement
from .._options import Options
from .._runtime._call_timeout import NoResponse
from .._runtime._log import log_job
from .._runtime._outage import UNREACHABLE, one_line
from .._services._new_queues import with_create_hint
from ._access import DatabaseAccess
from ._exchange import RoundTrip
from ._leases import Leases
from ._protocols import ClaimRequest

MAX_REJECTIONS = 3
"""The number of times a settlement may fail before its lease is left to expire."""

# A new session may accept a refused call, and a standby may be promoted.
UNAVAILABLE = (*UNREACHABLE, *REFUSALS)
# These are OperationalErrors too, but they concern one statement and not the connection.
BLOCKED = (psycopg.errors.QueryCanceled, psycopg.errors.LockNotAvailable)


class ClaimOwner(Protocol):
    """The callbacks through which `DbRetry` reports to the dispatcher."""

    aborting: bool
    """Whether the worker is stopping immediately, so that nothing should be retried."""

    def claimed(self, request: ClaimRequest, sent_at: float) -> None:
        """Called when a claim request has completed, with or without jobs."""

    def claim_rejected(self, request: ClaimRequest, error: Exception) -> None:
        """Called when a claim request has failed on its own."""

    def claim_later(self, request: ClaimRequest) -> None:
        """Called when a claim request has failed because the database is unavailable."""

    def settled(self, settlements: Sequence[Settlement]) -> None:
        """Called with the settlements that have received a response."""

    def resend_later(self, settlements: Sequence[Settlement]) -> None:
        """Called with the settlements that must be sent again."""

    def give_up(self, settlement: Settlement) -> None:
        """Called with a settlement that has been rejected `MAX_REJECTIONS` times."""


class DbRetry:
    """Sends the dispatcher's calls, backs off during outages and isolates calls that fail."""

    def __init__(
        self, access: DatabaseAccess, round_trip: RoundTrip, leases: Leases, owner: ClaimOwner
    ) -> None:
        self._outage, self._timings = access.outage, access.timings
        self._round_trip = round_trip
        self._leases = leases
        self._owner = owner
        self.resume_at = 0.0
        """The monotonic time at which the current backoff ends."""

    def send(self, settlements: Sequence[Settlement], requests: Sequence[ClaimRequest]) -> None:
        """Send settlements and claim requests, and report the results to the owner."""
        if not settlements and not requests:
            return
        try:
            self._send(settlements, requests)
        except BaseException:
            # Usually KeyboardInterrupt. Keep the settlements so that shutdown can send them.
            pending = [one for one in settlements if one.response is None]
            for settlement in pending:
                settlement.in_doubt = True
            self._owner.resend_later(pending)
            raise

    def check(self, queues: Sequence[str], must_exist: bool, options: Options) -> bool:
        """Check the schema and declare the schedules. Return False if the server is unavailable.

        Raises VersionMismatch for an incompatible schema and QueueNotFound for a missing queue.
        """
        try:
            self._round_trip.check(queues)
            with with_create_hint():
                self._round_trip.declare(queues, options, must_exist)
        except UNAVAILABLE as error:
            self._back_off(error)
            return False
        self._outage.recovered("worker")
        return True

    def _send(
        self,
        settlements: Sequence[Settlement],
        requests: Sequence[ClaimRequest],
        timeout: float = math.inf,
    ) -> None:
        sent_at = time.monotonic()
        error = self._try(settlements, requests, timeout)
        for request in requests:
            if request.completed:
                self._owner.claimed(request, sent_at)
        self._owner.settled([one for one in settlements if one.response is not None])
        if error is None:
            return
        settlements = [one for one in settlements if one.response is None]
        requests = [request for request in requests if not request.completed]
        unavailable = isinstance(error, UNAVAILABLE) and not isinstance(error, BLOCKED)
        if unavailable:
            for settlement in settlements:
                settlement.in_doubt = True
        if self._owner.aborting:
            self._owner.resend_later(settlements)
            return
        if isinstance(error, NoResponse) and self._is_responsive():
            error = TimeoutError("the server is up but the call timed out, probably on a lock")
            unavailable, timeout = False, self._timings.isolated_timeout
        if unavailable:
            self._back_off(error)
            self._owner.resend_later(settlements)
            for request in requests:
                self._owner.claim_later(request)
        elif len(settlements) + len(requests) == 1:
            self._handle_rejection(error, settlements, requests)
        else:
            self._send_separately(settlements, requests, timeout)

    def _send_separately(
        self, settlements: Sequence[Settlement], requests: Sequence[ClaimRequest], timeout: float
    ) -> None:
        """Resend the calls of a failed batch separately, so that only the faulty one fails."""
        if settlements and requests:
            self._send(settlements, [], timeout)
        else:
            # Each settlement now waits for those before it, so keep renewing its lease.
            self._leases.resume_renewal([one.job for one in settlements])
            for settlement in settlements:
                if all(self._leases.suspend_renewal([settlement.job])):
                    self._send([settlement], [], timeout)
        for request in requests:
            self._send([], [request])

    def _try(
        self, settlements: Sequence[Settlement], requests: Sequence[ClaimRequest], timeout: float
    ) -> Exception | None:
        try:
            self._round_trip.run(settlements, requests, timeout)
        except Exception as error:
            return error
        self._outage.recovered("worker")
        return None

    def _is_responsive(self) -> bool:
        try:
            self._round_trip.check(())
        except Exception:
            return False
        return True

    def _back_off(self, error: Exception) -> None:
        self.resume_at = time.monotonic() + self._outage.failed("worker", error)

    def _handle_rejection(
        self, error: Exception, settlements: Sequence[Settlement], requests: Sequence[ClaimRequest]
    ) -> None:
        """Handle the failure of a single settlement or claim request."""
        for request in requests:
            self._owner.claim_rejected(request, error)
        for settlement in settlements:
            if settlement.verb == "ack" and settlement.result is not None:
                # The result may be the cause: the handler can mutate it after validation. The work
                # is done, so ack the job without it.
                reason = one_line(error)
                log_job(logging.WARNING, settlement.job, "result dropped: %s", reason)
                settlement.result = None
                self._owner.resend_later([settlement])
                continue
            settlement.rejections += 1
            if settlement.rejections < MAX_REJECTIONS:
                self._owner.resend_later([settlement])
                continue
            self._owner.give_up(settlement)
            log_job(
                logging.ERROR, settlement.job, "cannot %s: %s", settlement.verb, one_line(error)
            )
