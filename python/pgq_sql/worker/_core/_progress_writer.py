"""Stores the progress that handlers report, so that a handler does not wait for the database."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from contextvars import Context
from functools import partial
from typing import NamedTuple

import psycopg

from ..._db._statements import JsonText
from .._job._held_job import HeldJob, ids_and_tokens
from .._runtime._failures import log_failure, new_thread
from .._runtime._log import log_job
from .._runtime._outage import one_line
from ._access import DatabaseAccess, around_locks
from ._session import OpenSession

WRITE_INTERVAL = 0.5
"""Seconds between writes. Only the latest value of each job is written."""
WRITE_TIMEOUT = 5.0
"""Seconds that a write in the background may wait for the database."""
GIVE_UP_AFTER = 60.0
"""Seconds for which a value is sent again while the database is unavailable."""

# These errors do not depend on the value.
TEMPORARY = (psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction)


class Unwritten(NamedTuple):
    """The latest progress of a job, as JSON text."""

    job: HeldJob
    text: JsonText
    reported_at: float


def _is_gone(job: HeldJob) -> bool:
    """A timeout also sets `lost`, but the job keeps its lease until its settlement is sent."""
    return bool(job.lost) and not (job._state.timed_out and job._claim.is_believed_held)


class ProgressWriter:
    """A `ProgressSink` with a thread that exists only while there is progress to write."""

    def __init__(self, access: DatabaseAccess) -> None:
        self._access = access
        self._unwritten: dict[tuple[int, int], Unwritten] = {}
        """An entry stays until its write has finished, so that `flush` waits for that write."""
        self._deferred: set[tuple[int, int]] = set()
        self._running = False
        self._lock = threading.Lock()
        # Held during a write, so that an older value cannot overtake a newer one.
        self._writing = threading.Lock()

    def report(self, job: HeldJob, text: JsonText) -> None:
        with self._lock:
            self._unwritten[job.key] = Unwritten(job, text, time.monotonic())
            if not self._running:
                # The thread serves every job, so it must not inherit this handler's `call_check`.
                new_thread(partial(Context().run, self._run), "pgq-progress", self._failed).start()
                self._running = True

    def defer(self, job: HeldJob, deferred: bool) -> None:
        if not deferred:
            self._deferred.discard(job.key)
            return
        self._deferred.add(job.key)
        if job.key in self._unwritten:
            with self._writing:
                pass

    def flush(
        self, jobs: Iterable[HeldJob], open_session: OpenSession, lock_timeout: float
    ) -> None:
        """Write the progress of jobs that are about to be settled."""
        if self._unwritten and (keys := [job.key for job in jobs if job.key in self._unwritten]):
            with self._writing:
                entries = [self._unwritten[key] for key in keys if key in self._unwritten]
            # These handlers have ended, so no newer value can follow.
            self._write(open_session, entries, lock_timeout)

    def _run(self) -> None:
        write = partial(self._write, partial(self._access.session, WRITE_TIMEOUT))
        while True:
            with self._writing, suppress(*TEMPORARY):
                around_locks(write, self._due())
            time.sleep(WRITE_INTERVAL)
            with self._lock:
                if not self._unwritten or self._access.watchdog.aborting:
                    self._running = False
                    return

    def _failed(self, failure: Exception) -> None:
        self._running = False  # the next report starts another thread
        log_failure(failure)

    def _due(self) -> list[Unwritten]:
        with self._lock:
            entries = list(self._unwritten.values())
        self._forget([one for one in entries if _is_gone(one.job)])
        # A handler's own ack has locked or deleted the row.
        entries = [one for one in entries if not (_is_gone(one.job) or one.job._claim.may_be_acked)]
        return [one for one in entries if one.job.key not in self._deferred]

    def _write(
        self, open_session: OpenSession, entries: Sequence[Unwritten], lock_timeout: float
    ) -> None:
        if not entries:
            return
        jobs, texts = [one.job for one in entries], [one.text for one in entries]
        try:
            with open_session() as session:
                rows = session.call(
                    "heartbeat_many", lock_timeout, **ids_and_tokens(jobs), progresses=texts
                )
        except psycopg.errors.LockNotAvailable:
            raise
        except TEMPORARY:
            too_old = time.monotonic() - GIVE_UP_AFTER
            self._drop([one for one in entries if one.reported_at < too_old], "no connection")
            raise
        except Exception as error:
            if len(entries) == 1:
                self._drop(entries, one_line(error))
            else:
                for one in entries:
                    self._write(open_session, [one], lock_timeout)
        else:
            for one, (_, _, outcome, *_) in zip(entries, rows, strict=True):
                if outcome == "progress too large":
                    self._drop([one], "too large")
            self._forget(entries)

    def _drop(self, entries: Sequence[Unwritten], reason: str) -> None:
        for one in entries:
            log_job(
                logging.WARNING, one.job, "progress dropped: %s", reason, logger=self._access.log
            )
        self._forget(entries)

    def _forget(self, entries: Iterable[Unwritten]) -> None:
        """Remove the entries, except those that a newer value has replaced."""
        with self._lock:
            for one in entries:
                if self._unwritten.get(one.job.key) is one:
                    del self._unwritten[one.job.key]
