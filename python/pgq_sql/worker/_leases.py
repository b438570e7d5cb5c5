"""Keeping leases alive while handlers run, and noticing that time is over."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Protocol

from ..client import Client
from ..client._sync.isolation import read_committed
from ..models import Extension
from ._call_timeout import CallTimeout, NoResponse
from ._jobs import HeldJob, ids_and_tokens
from ._reconnect import Outage
from ._watchdog import Watchdog

RENEW_AFTER = 1 / 3
"""Of a lease that may pass before it is renewed: two tries may fail."""
BISECT_TIMEOUT = 1 / 30
"""Of a lease to wait for the renewal of a few, when one of many has kept the others waiting."""


@dataclass(slots=True)
class Lease:
    """A claim, on this process's monotonic clock."""

    job: HeldJob
    length: float
    starts_at: float
    settling: bool = False
    finished: bool = False
    """Its handler has ended: what becomes of the claim is the settlement's to learn."""
    handler_deadline: float = math.inf
    """When the handler's time is over."""

    @property
    def expires_at(self) -> float:
        return self.starts_at + self.length

    @property
    def renew_at(self) -> float:
        """When to renew it; while it's being settled, never."""
        if self.settling or self.job._transaction.committing:
            # Its row is locked by the transaction that acks it.
            return math.inf
        return self.starts_at + self.length * RENEW_AFTER


class LeaseEvents(Protocol):
    """Who holds the claims; told in a thread of the leases or of the watch."""

    def lost(self, job: HeldJob) -> None:
        """The lease was lost while the handler ran."""

    def abandon(self, job: HeldJob) -> None:
        """By this clock the lease has run out."""

    def timed_out(self, job: HeldJob) -> None:
        """The handler's time is over."""


class Leases:
    """Renews all leases together in a thread of its own, and tells what is lost.

    A lease begins when its claim was sent: the database gave it later, so on this clock it
    never seems longer than it is.
    """

    def __init__(
        self,
        client: Client,
        outage: Outage,
        events: LeaseEvents,
        watchdog: Watchdog,
        call_timeout: CallTimeout,
    ) -> None:
        self._client = client
        self._outage = outage
        self._events = events
        self._watchdog = watchdog
        self._call_timeout = call_timeout
        self._leases: dict[tuple[int, int], Lease] = {}
        self._changed = threading.Condition()
        self._wakes_at = math.inf
        self._closed = False
        watchdog.add(self._check_deadlines)
        self._thread = threading.Thread(target=self._run, name="pgq-leases", daemon=True)
        self._thread.start()

    def add(self, jobs: Iterable[HeldJob], sent_at: float) -> None:
        """Keep the leases of these claims."""
        first = math.inf
        with self._changed:
            for job in jobs:
                length = (job.lease_until - job.observed_at).total_seconds()
                lease = self._leases[job.key] = Lease(job, length, sent_at)
                first = min(first, lease.expires_at)
                if lease.renew_at < self._wakes_at:
                    self._wakes_at = lease.renew_at
                    self._changed.notify()
        self._watchdog.wake_by(first)

    def set_handler_deadline(self, jobs: Iterable[HeldJob], until: float) -> None:
        """The handler of these may run so long."""
        with self._changed:
            for job in jobs:
                if (lease := self._leases.get(job.key)) is not None:
                    lease.handler_deadline = until
        self._watchdog.wake_by(until)

    def suspend_renewal(self, jobs: Iterable[HeldJob]) -> list[bool]:
        """Leave claims alone while their ends are in flight; False for those lost already.

        A renewal that crossed with it could only wait for its row lock, and learn nothing.
        """
        return self._set_settling(jobs, True)

    def resume_renewal(self, jobs: Iterable[HeldJob]) -> None:
        """Their ends did not get through: keep them until they do."""
        self._set_settling(jobs, False)
        with self._changed:
            self._changed.notify()

    def _set_settling(self, jobs: Iterable[HeldJob], settling: bool) -> list[bool]:
        held: list[bool] = []
        with self._changed:
            for job in jobs:
                if (lease := self._leases.get(job.key)) is not None:
                    lease.settling = settling
                    lease.finished = True
                held.append(lease is not None)
        return held

    def drop(self, jobs: Iterable[HeldJob]) -> None:
        """The claims have ended."""
        with self._changed:
            for job in jobs:
                self._leases.pop(job.key, None)

    def close(self, timeout: float) -> None:
        """Renew no more."""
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
                pause = self._outage.failed("leases", error)
            else:
                pause = 0.0
                self._outage.recovered("leases")

    def _renew(self, jobs: Sequence[HeldJob], timeout: float) -> None:
        sent_at = time.monotonic()
        try:
            with (
                self._client._borrow() as conn,
                self._call_timeout.guard(conn, timeout),
                read_committed(conn),
            ):
                extensions = self._client.heartbeat_many(*ids_and_tokens(jobs), conn=conn)
        except NoResponse:
            self._renew_by_halves(jobs)
        else:
            self._apply_extensions(jobs, extensions, sent_at)

    def _renew_by_halves(self, jobs: Sequence[HeldJob]) -> None:
        """Somebody holds the row of one of them: renew the others, half by half."""
        timeout = self._shortest(jobs) * BISECT_TIMEOUT
        with self._client._borrow() as conn, self._call_timeout.guard(conn, timeout):
            conn.execute("select")
        if len(jobs) > 1:
            middle = len(jobs) // 2
            self._renew(jobs[:middle], timeout)
            self._renew(jobs[middle:], timeout)

    def _shortest(self, jobs: Sequence[HeldJob]) -> float:
        with self._changed:
            leases = [self._leases.get(job.key) for job in jobs]
        return min((one.length for one in leases if one), default=math.inf)

    def _wait_for_due(self, pause: float) -> list[HeldJob]:
        """The jobs to renew now; none: closed."""
        not_before = time.monotonic() + pause
        with self._changed:
            while not self._closed:
                now = time.monotonic()
                first = min((lease.renew_at for lease in self._leases.values()), default=math.inf)
                self._wakes_at = max(first, not_before)
                if self._wakes_at <= now:
                    # Those that are nearly due come along.
                    return [
                        lease.job
                        for lease in self._leases.values()
                        if lease.renew_at - now < lease.length * RENEW_AFTER / 2
                    ]
                self._changed.wait(None if self._wakes_at == math.inf else self._wakes_at - now)
        return []

    def _check_deadlines(self, now: float) -> float:
        """Tell whose lease or handler has run out of time; the answer is when the next one will."""
        upcoming = math.inf
        expired: list[tuple[Callable[[HeldJob], None], HeldJob]] = []
        with self._changed:
            for lease in self._leases.values():
                # The database may still think otherwise, so the answer of the ack is what counts.
                if lease.job.lost.is_set():
                    continue
                if lease.expires_at <= now:
                    expired.append((self._events.abandon, lease.job))
                elif lease.handler_deadline <= now and not lease.finished:
                    expired.append((self._events.timed_out, lease.job))
                else:
                    handler_deadline = math.inf if lease.finished else lease.handler_deadline
                    upcoming = min(upcoming, lease.expires_at, handler_deadline)
        for callback, job in expired:
            callback(job)
        return upcoming

    def _apply_extensions(
        self, jobs: Sequence[HeldJob], extensions: Sequence[Extension], sent_at: float
    ) -> None:
        lost: list[HeldJob] = []
        with self._changed:
            for job, extension in zip(jobs, extensions, strict=True):
                lease = self._leases.get(job.key)
                if lease is None or lease.settling:
                    continue
                if extension.lease_until is None:
                    if lease.finished or job._transaction.committing:
                        # Maybe the settlement was carried out and only its answer got lost.
                        lease.settling = True
                        continue
                    del self._leases[job.key]
                    lost.append(job)
                else:
                    lease.starts_at = sent_at
                    lease.length = (extension.lease_until - extension.observed_at).total_seconds()
        for job in lost:
            self._events.lost(job)
