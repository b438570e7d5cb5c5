"""Tells the database which leases are no crashes: those of a stopping worker, or of an outage."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Sequence

from .._job._held_job import HeldJob, ids_and_tokens
from .._runtime._failures import new_thread
from .._runtime._log import log
from .._runtime._outage import UNREACHABLE, one_line
from .._runtime._watchdog import Bell
from ._access import DatabaseAccess, around_locks


class Announcer:
    """Makes these calls in its own thread, because the dispatcher may be waiting for a call."""

    def __init__(self, access: DatabaseAccess, held: Callable[[], Sequence[HeldJob]]) -> None:
        self._access, self._held = access, held
        self._announced: set[tuple[int, int]] = set()
        self._unreported: deque[HeldJob] = deque()
        """The jobs whose leases have expired in an outage."""
        self._begun = self._closed = False
        self._bell = Bell()
        # A signal handler cannot safely start a thread, so this one waits from the start.
        self._thread = new_thread(self._run, "pgq-announcer", access.watchdog.fail)
        self._thread.start()

    def begin(self) -> None:
        """Announce the leases that the worker holds. This is safe in signal handlers."""
        self._begun = True
        self._bell.ring()

    @property
    def grace(self) -> float:
        """The seconds for which an immediate stop must let the announcement proceed."""
        return self._access.timings.final_report_timeout if self._begun else 0.0

    def leases_added(self) -> None:
        """Also announce the leases of a claim that was in progress at `begin`."""
        if self._begun:
            self._bell.ring()

    def report_outage(self, jobs: Sequence[HeldJob]) -> None:
        """Report leases that have expired because their renewals failed."""
        self._unreported.extend(jobs)
        self._bell.ring()

    def close(self, timeout: float) -> None:
        """Stop the thread, waiting up to `timeout` seconds for it."""
        self._closed = True
        self._bell.ring()
        self._thread.join(timeout)

    def _run(self) -> None:
        pause, timings, is_last = math.inf, self._access.timings, False
        while not is_last:
            self._bell.wait(pause)
            is_last = self._closed
            if self._access.watchdog.aborting:
                return
            try:
                if self._begun:
                    self._announce()
                must_repeat = not self._report()
            except Exception as error:
                # The dispatcher reports outages, and the jobs run again without the call too.
                log.debug("cannot exempt leases from the crash limit: %s", one_line(error))
                must_repeat = isinstance(error, UNREACHABLE)
            backoff = timings.first_backoff if pause == math.inf else 2 * pause
            pause = min(backoff, timings.max_backoff) if must_repeat else math.inf

    def _announce(self) -> None:
        jobs = [job for job in self._held() if job.key not in self._announced]
        if not jobs:
            return
        with self._access.session() as session:
            session.call("announce_stop", **ids_and_tokens(jobs))
        self._announced.update(job.key for job in jobs)

    def _report(self) -> bool:
        """Call `report_outage`, and return False if a lock has kept it from some job."""
        if not (jobs := list(self._unreported)):
            return True
        locked = around_locks(self._send_report, jobs)
        for _ in jobs:
            self._unreported.popleft()
        self._unreported.extend(locked)
        return not locked

    def _send_report(self, jobs: Sequence[HeldJob], lock_timeout: float) -> None:
        with self._access.session() as session:
            session.call("report_outage", lock_timeout, **ids_and_tokens(jobs))
