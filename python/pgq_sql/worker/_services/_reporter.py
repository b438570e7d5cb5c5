"""Sends the worker's state and counts to `report_worker`."""

from __future__ import annotations

import json
import os
import secrets
import socket
import threading
from collections.abc import Iterable
from dataclasses import asdict
from datetime import timedelta
from functools import partial

from ..._db._conninfo import Connection
from ..._schema._versions import PACKAGE
from .._database._access import DatabaseAccess
from .._dispatch._handler_calls import HandlerCalls
from .._runners._call import STUCK
from .._runtime._failures import new_thread
from .._runtime._log import log
from .._runtime._outage import one_line

MIN_EVERY = timedelta(seconds=1)
"""The shortest interval that `report_worker` accepts."""


class Reporter:
    """Reports from its own thread. After a failure, it resends the same counts and number."""

    def __init__(
        self,
        access: DatabaseAccess,
        calls: HandlerCalls,
        *,
        worker: str,
        queues: Iterable[str],
        concurrency: int,
        interval: timedelta | None,
    ) -> None:
        # The application's encoder may wrap or encrypt values.
        self._database = access.database.with_codec(json.dumps, json.loads)
        self._calls = calls
        self._access, self._outage, self._timings = access, access.outage, access.timings
        self._worker = worker
        self._queues = list(queues)
        self._concurrency = concurrency
        self._interval = interval
        self._instance = secrets.token_hex(16)
        self._seq = 0
        self._unconfirmed: dict[str, dict[str, float]] | None = None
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
            with self._access.borrow() as conn:
                allowed = self._access.can_call(conn, "report_worker")
                if allowed and self._unconfirmed is not None:
                    self._send(conn, every, stopped=False)
                counts = self._calls.take_activity()
                if allowed:
                    self._seq += 1
                    self._unconfirmed = {queue: asdict(one) for queue, one in counts.items()}
                    self._send(conn, every, stopped=stopped)
        except Exception as error:
            # The dispatcher logs outages, and jobs do not depend on reports.
            log.debug("cannot report the worker: %s", one_line(error))

    def _send(self, conn: Connection, every: timedelta, *, stopped: bool) -> None:
        stuck = len(self._calls.in_state(STUCK))
        self._database.execute(
            conn,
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
