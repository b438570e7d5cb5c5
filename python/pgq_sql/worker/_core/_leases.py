"""Renews leases and detects expired leases and stalls."""

from __future__ import annotations

import math
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from datetime import timedelta
from typing import Protocol

from psycopg.errors import LockNotAvailable

from .._job._held_job import HeldJob, ids_and_tokens
from .._runtime._failures import new_thread
from .._runtime._log import log
from ._access import DatabaseAccess, around_locks

RENEW_AFTER = 1 / 3
"""The fraction of a lease after which it is renewed. It leaves time for two failed attempts."""
RENEW_BY = 2 / 3
"""The fraction of a lease after which it is renewed even if `renew_interval` is longer."""
RETRY_LOCKED_AFTER = 1 / 15
"""The fraction of a lease after which the renewal of a locked job is tried again."""


class LeaseEvents(Protocol):
    """The callbacks of `Leases`. They run in the lease thread or the watchdog thread."""

    def lost(self, jobs: Sequence[HeldJob]) -> None:
        """Called when a rejected renewal has ended the jobs' claims."""

    def expired(self, jobs: Sequence[HeldJob]) -> None:
        """Called when leases have expired according to the local clock."""


class Leases:
    """Renews leases in batches in a dedicated thread, and reports those that are lost."""

    def __init__(
        self,
        access: DatabaseAccess,
        events: LeaseEvents,
        renew_interval: timedelta | None = None,
        report_outage: Callable[[Sequence[HeldJob]], None] | None = None,
    ) -> None:
        self._access = access
        self._events = events
        self._report_outage = report_outage
        self._outage_until = -math.inf
        """The end of the last period in which the database could not renew leases."""
        self._interval = None if renew_interval is None else renew_interval.total_seconds()
        self._jobs: dict[int, HeldJob] = {}  # by id(job)
        self._notified: dict[str, float] = {}
        """The time at which the end of each job id was notified, for recent notifications."""
        self._unheard_until = -math.inf
        """The time until which the end of any job may have gone without a notification."""
        self._changed = threading.Condition()
        self._wakes_at = self._check_at = self._stall_tolerance = math.inf
        self._shortest_lease = math.inf
        self._closed = False
        access.watchdog.add(self._check_deadlines)
        self._thread = new_thread(self._run, "pgq-leases", access.watchdog.fail)
        self._thread.start()

    def add(self, jobs: Sequence[HeldJob], sent_at: float) -> None:
        """Start renewing and timing the leases of jobs whose claim was sent at `sent_at`."""
        for job in jobs:
            job._claim.set_lease(sent_at, job.observed_at, job.lease_until)
        shortest = min([job._claim.length for job in jobs])
        renew_at = sent_at + self._renew_after(shortest)
        with self._changed:
            self._shortest_lease = min(self._shortest_lease, shortest)
            self._jobs.update(zip(map(id, jobs), jobs, strict=True))
            # A notification can overtake the response to the claim.
            if self._notified or sent_at < self._unheard_until:
                renew_at = min(map(self._renew_at, jobs))
            if renew_at < self._wakes_at:
                self._wakes_at = renew_at
                self._changed.notify()
            self._schedule_check(shortest)
        self._access.watchdog.wake_by(min(sent_at + shortest, self._check_at))

    def renew_soon(self, job_ids: Iterable[str]) -> None:
        """Find out early whether the claims of these jobs have ended."""
        now = time.monotonic()
        oldest = now - self._access.timings.call_timeout
        with self._changed:
            recent = {key: at for key, at in self._notified.items() if at > oldest}
            self._notified = recent | dict.fromkeys(job_ids, now)
            self._changed.notify()

    def renew_all_soon(self) -> None:
        """Do the same for every job that is claimed so far, because notifications were missed."""
        with self._changed:
            self._unheard_until = time.monotonic()
            self._changed.notify()

    def held(self) -> list[HeldJob]:
        """Return the jobs that the database may still regard as running in this worker."""
        with self._changed:
            return [job for job in self._jobs.values() if job._claim.needs_settlement]

    def next_call(self, without: Iterable[HeldJob]) -> float:
        """Return the monotonic time from which the lease of any other job needs a connection."""
        with self._changed:
            others = [self._jobs[key] for key in self._jobs.keys() - set(map(id, without))]
            if any(job._claim.is_final for job in others):
                return -math.inf  # no renewal could make up for a delay of its settlement
            # A claim that is in progress may add jobs.
            unknown = time.monotonic() + self._shortest_lease * RENEW_BY
            return min([unknown, *map(self._renew_at, others)])

    def drop(self, jobs: Iterable[HeldJob]) -> None:
        """Forget jobs whose claims have ended, and report those that an outage has let expire."""
        with self._changed:
            interrupted = [
                job
                for job in jobs
                if self._jobs.pop(id(job), None) is not None
                and job._claim.starts_at < self._outage_until
                and job._claim.expires_at <= time.monotonic()
            ]
        if interrupted and self._report_outage:
            self._report_outage(interrupted)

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
                self._renew_around_locks(jobs)
            except Exception as error:
                pause = self._access.outage.failed("leases", error)
                self._outage_until = time.monotonic() + pause
            else:
                pause = 0.0
                self._access.outage.recovered("leases")

    def _renew_around_locks(self, jobs: Sequence[HeldJob]) -> None:
        shortest = min(job._claim.length for job in jobs)
        lock_timeout = min(self._access.timings.lock_timeout, shortest * RETRY_LOCKED_AFTER / 2)
        with suppress(LockNotAvailable):
            self._renew(jobs, lock_timeout)
            return
        # Finding many locked jobs takes long, so first renew those that are least likely to be.
        parts = defaultdict(list)
        for job in jobs:
            was_locked = job._claim.no_renewal_before > job._claim.starts_at
            parts[was_locked, job.queue].append(job)
        locked = []
        for key in sorted(parts, key=lambda key: (key[0], len(parts[key]))):
            locked += around_locks(self._renew, parts[key])
        for job in locked:
            job._claim.no_renewal_before = time.monotonic() + job._claim.length * RETRY_LOCKED_AFTER

    def _wait_for_due(self, pause: float) -> list[HeldJob]:
        """Wait for renewals to become due and return their jobs, or an empty list once closed."""
        not_before = time.monotonic() + pause
        with self._changed:
            while not self._closed:
                now = time.monotonic()
                if pause and not self._jobs:
                    # No renewal is left whose success could end this thread's part of the outage.
                    self._access.outage.recovered("leases")
                    pause = 0.0
                first = min(map(self._renew_at, self._jobs.values()), default=math.inf)
                self._wakes_at = max(first, not_before)
                if self._wakes_at <= now:
                    if due := [job for job in self._jobs.values() if self._is_due(job, now)]:
                        return due
                    continue
                seconds = min(self._wakes_at - now, pause or math.inf)
                self._changed.wait(None if seconds == math.inf else seconds)
        return []

    def _is_due(self, job: HeldJob, now: float) -> bool:
        """Include the leases that are nearly due, to save round trips."""
        nearly = now + self._renew_after(job._claim.length) / 2
        return self._renew_at(job) <= (now if self._notified_at(job) else nearly)

    def _notified_at(self, job: HeldJob) -> float | None:
        """Return the time of a notification of the job's end, if it follows the last renewal."""
        at = max(self._notified.get(str(job.job_id), -math.inf), self._unheard_until)
        return at if at > job._claim.starts_at and job._claim.needs_settlement else None

    def _renew_at(self, job: HeldJob) -> float:
        claim = job._claim
        due = claim.starts_at + self._renew_after(claim.length) if claim.should_renew else math.inf
        if notified_at := self._notified_at(job):
            due = min(due, notified_at + self._access.timings.ended_check)
        return max(due, claim.no_renewal_before)

    def _renew_after(self, length: float) -> float:
        if self._interval is None:
            return length * RENEW_AFTER
        return min(self._interval, length * RENEW_BY)

    def _renew(self, jobs: Sequence[HeldJob], lock_timeout: float) -> None:
        sent_at = time.monotonic()
        timeout = min(job._claim.length for job in jobs) * RENEW_AFTER / 2
        with self._access.session(timeout) as session:
            rows = session.call("heartbeat_many", lock_timeout, **ids_and_tokens(jobs))
        if any(sent_at < job._claim.expires_at <= time.monotonic() for job in jobs):
            # No call has failed, but the worker waited too long, as for a new connection.
            self._outage_until = time.monotonic()
        lost = []
        for job, (_, _, outcome, until, observed_at) in zip(jobs, rows, strict=True):
            claim = job._claim
            if until is None:
                if claim.reject_renewal(outcome, time.monotonic()):
                    lost.append(job)
            else:
                old_until, old_length = claim.until, claim.length
                claim.set_lease(sent_at, observed_at, until)
                claim.is_final = until == old_until and claim.length < old_length
        if lost:
            self.drop(lost)
            self._events.lost(lost)

    def _check_deadlines(self, now: float) -> float:
        """Report expired leases and a stalled process, and return the time of the next check."""
        with self._changed:
            late, tolerance = now - self._check_at, self._stall_tolerance
            self._check_at = self._stall_tolerance = math.inf
            # An expired job stays in the table, because the database may still accept its ack.
            # `job.lost` does not show whether the expiry is known, because a timeout sets it too.
            jobs = [job for job in self._jobs.values() if job._claim.is_believed_held]
            self._schedule_check(min((job._claim.length for job in jobs), default=math.inf))
        if late > tolerance:
            log.warning(
                "the worker stalled for at least %.1f s and could not renew leases; if a handler"
                " holds the GIL that long, use --processes (processes= in Python)",
                late,
            )
        if expired := [job for job in jobs if job._claim.should_cancel(now)]:
            for job in expired:
                job._claim.expired_in = job._claim.state
            self._events.expired(expired)
        expiries = [job._claim.expires_at for job in jobs if job._claim.expires_at > now]
        return min([self._check_at, *expiries])

    def _schedule_check(self, length: float) -> None:
        """Check often enough to detect any stall that lets a lease of this length expire."""
        self._check_at = min(self._check_at, time.monotonic() + length * RENEW_AFTER / 2)
        self._stall_tolerance = min(
            self._stall_tolerance, max(length / 2, self._access.timings.min_stall)
        )
