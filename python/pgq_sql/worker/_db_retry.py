"""Settling and claiming, whatever the database answers to it."""

from __future__ import annotations

import logging
import math
import time
from collections.abc import Sequence
from typing import Protocol

import psycopg

from ._call_timeout import NoResponse
from ._leases import Leases
from ._log import log, log_job
from ._reconnect import UNREACHABLE, Outage, one_line
from ._round_trip import ClaimRequest, RoundTrip
from ._schedules import Schedule
from ._settlements import Settlement

MAX_REJECTIONS = 3
"""After so many a claim is left to its lease: its end cannot be written."""
ISOLATED_TIMEOUT = 2.0
"""Seconds for the call of a single end, when one of many has kept the others waiting."""

# A server that will not write now may do so soon: it is a standby about to be promoted.
UNAVAILABLE = (*UNREACHABLE, psycopg.errors.ReadOnlySqlTransaction)
# It has answered, though psycopg counts these among them: one call of many is at fault.
BLOCKED = (psycopg.errors.QueryCanceled, psycopg.errors.LockNotAvailable)


class ClaimOwner(Protocol):
    """Who holds the claims."""

    @property
    def aborting(self) -> bool:
        """Whether to try nothing any more."""
        ...

    def claimed(self, request: ClaimRequest, sent_at: float) -> None:
        """Jobs have come."""

    def settled(self, settlements: Sequence[Settlement]) -> None:
        """Answers have come."""

    def resend_later(self, settlements: Sequence[Settlement]) -> None:
        """They are to be sent again."""

    def give_up(self, settlement: Settlement) -> None:
        """It cannot be carried out."""


class DbRetry:
    """Sends what the dispatcher wants; what fails comes back later, and stops nothing else."""

    def __init__(
        self, round_trip: RoundTrip, leases: Leases, outage: Outage, owner: ClaimOwner
    ) -> None:
        self._round_trip = round_trip
        self._leases = leases
        self._outage = outage
        self._owner = owner
        self.resume_at = 0.0
        """Until then the database is left alone."""

    def send(self, settlements: Sequence[Settlement], requests: Sequence[ClaimRequest]) -> None:
        """Settle and claim."""
        if not settlements and not requests:
            return
        try:
            self._send(settlements, requests)
        except BaseException:
            # Ctrl-C, most likely: what was not answered is to be told before the end.
            pending = [one for one in settlements if one.response is None]
            for settlement in pending:
                settlement.in_doubt = True
            self._owner.resend_later(pending)
            raise

    def check(self, queues: Sequence[str], schedules: Sequence[Schedule]) -> bool:
        """Whether the database answers, and has the schedules now.

        VersionMismatch or QueueNotFound if it lacks something.
        """
        try:
            self._round_trip.check(queues)
            changed = self._round_trip.declare(schedules) if schedules else []
        except UNAVAILABLE as error:
            self._back_off(error)
            return False
        for name in changed:
            log.info("schedule %s: as declared from now on", name)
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
            error = TimeoutError("no answer, though others get theirs: who holds a lock?")
            unavailable, timeout = False, ISOLATED_TIMEOUT
        if unavailable:
            self._back_off(error)
            self._owner.resend_later(settlements)
            for request in requests:
                request.poller.poll_now()
        elif len(settlements) + len(requests) == 1:
            self._handle_rejection(error, settlements, requests)
        else:
            self._send_separately(settlements, requests, timeout)

    def _send_separately(
        self, settlements: Sequence[Settlement], requests: Sequence[ClaimRequest], timeout: float
    ) -> None:
        """One of them is at fault: the others must not suffer for it."""
        if settlements and requests:
            self._send(settlements, [], timeout)
        else:
            # They wait for each other now, so that their leases are to be renewed meanwhile.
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
        """The one call that was made can't be carried out."""
        for request in requests:
            request.poller.failed()
            if not request.poller.failure_logged:
                request.poller.failure_logged = True
                log.error("queue %s: cannot claim: %s", request.poller.name, one_line(error))
        for settlement in settlements:
            if settlement.verb == "ack" and settlement.result is not None:
                # The work is done, and that is what counts. It may have been changed meanwhile.
                reason = one_line(error)
                log_job(logging.WARNING, settlement.job, ": its result is not kept: %s", reason)
                settlement.result = None
                self._owner.resend_later([settlement])
                continue
            settlement.rejections += 1
            if settlement.rejections < MAX_REJECTIONS:
                self._owner.resend_later([settlement])
                continue
            self._owner.give_up(settlement)
            log_job(
                logging.ERROR,
                settlement.job,
                ": cannot %s it: %s",
                *(settlement.verb, one_line(error)),
            )
