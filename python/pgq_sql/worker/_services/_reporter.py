"""Sends the worker's state and counts to `report_worker`."""

from __future__ import annotations

import json
import os
import secrets
import socket
import threading
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass
from datetime import timedelta
from functools import partial
from typing import Protocol

from ..._db._statements import JsonText
from ..._schema._versions import PACKAGE
from .._database._access import DatabaseAccess
from .._database._features import Feature
from .._database._session import Session
from .._job._held_job import HeldJob
from .._options import Options
from .._runtime._failures import new_thread
from .._runtime._log import log
from .._runtime._outage import one_line

MIN_EVERY = timedelta(seconds=1)
"""The shortest interval that `report_worker` accepts."""
MAX_SUM = 1e15
"""The largest figure that `report_worker` accepts."""


@dataclass(slots=True)
class Activity:
    """One queue's figures since the last report, named as in `counts` of `report_worker`."""

    completed: int = 0
    retried: int = 0
    dead: int = 0
    waits: int = 0
    wait_seconds: float = 0.0
    max_wait_seconds: float = 0.0
    runs: int = 0
    run_seconds: float = 0.0
    max_run_seconds: float = 0.0

    def add_claim(self, jobs: Sequence[HeldJob]) -> None:
        """Add the waits of one claim. A large claim is estimated from 8 to 15 of its jobs."""
        now = jobs[0].observed_at.timestamp()
        waits = [now - job.run_at.timestamp() for job in jobs[:: len(jobs) // 8 or 1]]
        total = max(sum(waits), 0) * len(jobs) / len(waits)
        self.waits += len(jobs)
        self.wait_seconds = min(self.wait_seconds + total, MAX_SUM)
        self.max_wait_seconds = max(self.max_wait_seconds, *waits)

    def add_outcome(self, outcome: str, count: int) -> None:
        """Count settlements. Released and lost claims are not part of the time series."""
        if outcome == "acked":
            self.completed += count
        elif outcome == "retried":
            self.retried += count
        elif outcome == "dead":
            self.dead += count


class Figures(Protocol):
    """What the reporter reads of `HandlerCalls`."""

    def take_activity(self) -> dict[str, Activity]: ...
    def stuck_calls(self) -> int: ...
    def running_jobs(self) -> int: ...


class Reporter:
    """Reports from its own thread. After a failure, it resends the same counts and number."""

    def __init__(
        self,
        access: DatabaseAccess,
        calls: Figures,
        worker: str,
        queues: Iterable[str],
        options: Options,
    ) -> None:
        self._calls = calls
        self._access, self._outage, self._timings = access, access.outage, access.timings
        self._worker, self._queues = worker, list(queues)
        self._concurrency, self._interval = options.slots, options.report_interval
        self._instance = secrets.token_hex(16)
        self._seq = 0
        self._unconfirmed: JsonText | None = None
        self._final = False
        self._closed = threading.Event()
        self._thread: threading.Thread | None = None

    def start(self) -> None:
        """Start reporting, unless reports are turned off."""
        if self._interval is not None:
            self._thread = new_thread(
                partial(self._run, self._interval), "pgq-reporter", self._access.watchdog.fail
            )
            self._thread.start()

    def close(self, *, final: bool) -> None:
        """Stop reporting. With `final`, wait briefly for a last report, except in an outage."""
        self._final = final and not self._outage.cause
        self._closed.set()
        if self._final and self._thread and self._thread.is_alive():
            self._thread.join(self._timings.final_report_timeout)

    def _run(self, interval: timedelta) -> None:
        every = max(interval, MIN_EVERY)
        pause = self._timings.first_report
        while not self._closed.wait(pause):
            if not self._outage.cause:
                self._report(every, stopped=False)
            pause = interval.total_seconds()
        if self._final:
            self._report(every, stopped=True)

    def _report(self, every: timedelta, *, stopped: bool) -> None:
        try:
            with self._access.session() as session:
                allowed = Feature.REPORTS in self._access.features.refresh(session)
                if allowed and self._unconfirmed is not None:
                    self._send(session, every, stopped=False)
                counts = self._calls.take_activity()
                if allowed:
                    self._seq += 1
                    # The application's encoder may wrap or encrypt values.
                    self._unconfirmed = JsonText(json.dumps(counts, default=asdict))
                    self._send(session, every, stopped=stopped)
        except Exception as error:
            # The dispatcher logs outages, and jobs do not depend on reports.
            log.debug("cannot report the worker: %s", one_line(error))

    def _send(self, session: Session, every: timedelta, *, stopped: bool) -> None:
        stuck = self._calls.stuck_calls()
        session.call(
            "report_worker",
            worker=self._worker,
            queues=self._queues,
            instance=self._instance,
            seq=self._seq,
            host=socket.gethostname(),
            pid=os.getpid(),
            version=PACKAGE,
            concurrency=self._concurrency,
            running=self._calls.running_jobs(),
            counts=self._unconfirmed,
            problem=f"handlers that timed out and still occupy a slot: {stuck}" if stuck else None,
            stopped=stopped,
            every=every,
        )
        self._unconfirmed = None
