"""Renews leases and detects expired leases and stalls."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Protocol

from ...client._internal import read_committed
from ...models import Extension
from .._job._held_job import NO_ACK, NO_RELEASE, RELEASED, HeldJob, ids_and_tokens
from .._runtime._call_timeout import NoResponse
from .._runtime._failures import new_thread
from .._runtime._log import log
from ._access import DatabaseAccess

RENEW_AFTER = 1 / 3
"""The fraction of a lease after which it is renewed. It leaves time for two failed attempts."""
RENEW_BY = 2 / 3
"""The fraction of a lease after which it is renewed even if `renew_interval` is longer."""
BISECT_TIMEOUT = 1 / 30
"""The fraction of a lease to wait for each call while bisecting a blocked renewal."""


@dataclass(slots=True)
class Lease:
    """A claim's lease, measured on this process's monotonic clock."""

    job: HeldJob
    length: float
    starts_at: float
    until: datetime
    """The end of the lease on the database's clock."""
    final: bool = False
    """Whether a renewal left `until` unchanged, which means that `max_run_time` ends there."""
    settling: bool = False
    """Whether a settlement is being sent, during which the lease is not renewed."""
    finished: bool = False
    """The handler has finished, so the settlement's response decides the outcome."""

    @property
    def expires_at(self) -> float:
        return self.starts_at + self.length

    @property
    def renewable(self) -> bool:
        """Whether a renewal is possible. A settling transaction has locked the job's row."""
        state = self.job._transaction
        ended = state.ack is not NO_ACK or state.release is RELEASED
        return not (self.final or self.settling or ended)


class LeaseEvents(Protocol):
    """The callbacks of `Leases`. They run in the lease thread or the watchdog thread."""

    def lost(self, jobs: Sequence[HeldJob]) -> None:
        """Called when the database rejects the renewals for running handlers."""

    def expired(self, jobs: Sequence[HeldJob]) -> None:
        """Called when leases have expired according to the local clock."""

    def overdue(self, jobs: Sequence[HeldJob]) -> None:
        """Called before `expired` for the jobs that have reached their `max_run_time`."""


class Leases:
    """Renews leases in batches in a dedicated thread, and reports those that are lost.

    A lease is timed from the moment its claim was sent. The database granted it later, so the local
    expiry is never later than the real one.
    """

    def __init__(
        self, access: DatabaseAccess, events: LeaseEvents, renew_interval: timedelta | None = None
    ) -> None:
        self._access = access
        self._events = events
        self._interval = None if renew_interval is None else renew_interval.total_seconds()
        self._leases: dict[int, Lease] = {}  # by id(job)
        self._changed = threading.Condition()
        self._wakes_at = self._check_at = self._stall_tolerance = math.inf
        self._closed = False
        access.watchdog.add(self._check_deadlines)
        self._thread = new_thread(self._run, "pgq-leases", access.watchdog.fail)
        self._thread.start()

    def add(self, jobs: Iterable[HeldJob], sent_at: float, renew: bool = True) -> None:
        """Start renewing, or only timing, the leases of jobs whose claim was sent at `sent_at`."""
        leases = {
            id(job): Lease(
                job,
                (job.lease_until - job.observed_at).total_seconds(),
                sent_at,
                job.lease_until,
                final=not renew,
            )
            for job in jobs
        }
        shortest = min([lease.length for lease in leases.values()])
        with self._changed:
            self._leases |= leases
            if (renew_at := sent_at + self._renew_after(shortest)) < self._wakes_at:
                self._wakes_at = renew_at
                self._changed.notify()
            self._schedule_check(shortest)
        self._access.watchdog.wake_by(min(sent_at + shortest, self._check_at))

    def suspend_renewal(self, jobs: Iterable[HeldJob]) -> list[bool]:
        """Stop renewing jobs that are being settled, and return whether each is still held.

        A concurrent renewal would only wait for the settlement's row lock.
        """
        return self._set_settling(jobs, True)

    def resume_renewal(self, jobs: Iterable[HeldJob]) -> None:
        """Renew these leases again until their settlements are resent."""
        self._set_settling(jobs, False)
        with self._changed:
            self._changed.notify()

    def _set_settling(self, jobs: Iterable[HeldJob], settling: bool) -> list[bool]:
        held: list[bool] = []
        with self._changed:
            for job in jobs:
                if (lease := self._leases.get(id(job))) is not None:
                    lease.settling = settling
                    lease.finished = True
                held.append(lease is not None)
        return held

    def is_overdue(self, job: HeldJob) -> bool:
        """Return whether the job has reached its `max_run_time` without committing an ack."""
        lease = self._leases.get(id(job))
        if lease is None or job._transaction.ack is not NO_ACK:
            return False
        if job._transaction.release is RELEASED:
            return False
        return lease.final and lease.expires_at <= time.monotonic()

    def drop(self, jobs: Iterable[HeldJob]) -> None:
        """Stop tracking these leases."""
        with self._changed:
            for job in jobs:
                self._leases.pop(id(job), None)

    def close(self, timeout: float) -> None:
        """Stop the thread, waiting up to `timeout` seconds for it."""
        with self._changed:
            self._closed = True
            self._changed.notify()
        self._thread.join(timeout)

    def _run(self) -> None:
        pause = 0.0
        while jobs := self._wait_for_due(pause):
            try:
                self._renew(jobs, self._shortest(jobs) * RENEW_AFTER / 2)
            except Exception as error:
                pause = self._access.outage.failed("leases", error)
            else:
                pause = 0.0
                self._access.outage.recovered("leases")

    def _renew(self, jobs: Sequence[HeldJob], timeout: float) -> None:
        sent_at = time.monotonic()
        try:
            with self._access.borrow(timeout) as conn, read_committed(conn):
                extensions = self._access.client.heartbeat_many(*ids_and_tokens(jobs), conn=conn)
        except NoResponse:
            self._renew_by_halves(jobs)
        else:
            self._apply_extensions(jobs, extensions, sent_at)

    def _renew_by_halves(self, jobs: Sequence[HeldJob]) -> None:
        """Bisect a renewal that timed out, so that one locked row does not block the others."""
        timeout = self._shortest(jobs) * BISECT_TIMEOUT
        with self._access.borrow(timeout) as conn:
            conn.execute("select")  # raises if the cause is an outage and not a lock
        if len(jobs) > 1:
            middle = len(jobs) // 2
            self._renew(jobs[:middle], timeout)
            self._renew(jobs[middle:], timeout)

    def _shortest(self, jobs: Sequence[HeldJob]) -> float:
        with self._changed:
            leases = [self._leases.get(id(job)) for job in jobs]
        return min((one.length for one in leases if one), default=math.inf)

    def _renew_after(self, length: float) -> float:
        if self._interval is None:
            return length * RENEW_AFTER
        return min(self._interval, length * RENEW_BY)

    def _renew_at(self, lease: Lease) -> float:
        return lease.starts_at + self._renew_after(lease.length) if lease.renewable else math.inf

    def _wait_for_due(self, pause: float) -> list[HeldJob]:
        """Wait for renewals to become due and return their jobs, or an empty list once closed."""
        not_before = time.monotonic() + pause
        with self._changed:
            while not self._closed:
                now = time.monotonic()
                first = min(map(self._renew_at, self._leases.values()), default=math.inf)
                if pause and not self._leases:
                    # No renewal is left whose success could end this thread's part of the outage.
                    self._access.outage.recovered("leases")
                    pause = 0.0
                self._wakes_at = max(first, not_before)
                if self._wakes_at <= now:
                    # Include leases that are nearly due, to save round trips.
                    return [
                        lease.job
                        for lease in self._leases.values()
                        if self._renew_at(lease) - now < self._renew_after(lease.length) / 2
                    ]
                seconds = min(self._wakes_at - now, pause or math.inf)
                self._changed.wait(None if seconds == math.inf else seconds)
        return []

    def _check_deadlines(self, now: float) -> float:
        """Report expired leases and a stalled process, and return the time of the next check."""
        with self._changed:
            late, tolerance = now - self._check_at, self._stall_tolerance
            self._check_at = self._stall_tolerance = math.inf
            # Keep an expired lease in the table: the database may still accept its ack.
            leases = [
                lease
                for lease in self._leases.values()
                if not lease.job.lost and lease.job._transaction.release is not RELEASED
            ]
            expired = [lease.job for lease in leases if lease.expires_at <= now]
            expiry = min((one.expires_at for one in leases), default=math.inf)
            self._schedule_check(min((one.length for one in leases), default=math.inf))
        if late > tolerance:
            log.warning(
                "the worker stalled for at least %.1f s and could not renew leases; if a handler"
                " holds the GIL that long, use --processes (processes= in Python)",
                late,
            )
        if overdue := list(filter(self.is_overdue, expired)):
            self._events.overdue(overdue)
        if expired:
            self._events.expired(expired)
        return min(expiry, self._check_at)

    def _schedule_check(self, length: float) -> None:
        """Check often enough to detect any stall that lets a lease of this length expire."""
        self._check_at = min(self._check_at, time.monotonic() + length * RENEW_AFTER / 2)
        self._stall_tolerance = min(
            self._stall_tolerance, max(length / 2, self._access.timings.min_stall)
        )

    def _apply_extensions(
        self, jobs: Sequence[HeldJob], extensions: Sequence[Extension], sent_at: float
    ) -> None:
        lost: list[HeldJob] = []
        with self._changed:
            for job, extension in zip(jobs, extensions, strict=True):
                lease = self._leases.get(id(job))
                if lease is None or lease.settling:
                    continue
                if extension.lease_until is None:
                    state = job._transaction
                    if lease.finished or state.ack is not NO_ACK or state.release is not NO_RELEASE:
                        # The settlement may have been committed and its response lost.
                        lease.settling = True
                        continue
                    del self._leases[id(job)]
                    lost.append(job)
                else:
                    length = (extension.lease_until - extension.observed_at).total_seconds()
                    lease.final = extension.lease_until == lease.until and length < lease.length
                    lease.starts_at, lease.until = sent_at, extension.lease_until
                    lease.length = length
        if lost:
            self._events.lost(lost)
