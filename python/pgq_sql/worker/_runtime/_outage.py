"""Backoff and logging during database outages."""

from __future__ import annotations

import logging
import random
import threading
import time

import psycopg

from ...errors import NotAllowed, PgqError
from ._timings import TIMINGS, Timings
from ._watchdog import Watchdog

UNREACHABLE = (psycopg.OperationalError, psycopg.InterfaceError)
"""Connection errors, after which the same call may succeed later."""

CAUSE_WINDOW = 300.0
MAX_CAUSES = 8
"""An outage logs at most this many causes, each once, within `CAUSE_WINDOW` seconds."""


def jittered(seconds: float) -> float:
    """Vary a delay by up to 25 %, so that workers do not act in lockstep."""
    return seconds * random.uniform(0.75, 1.25)  # noqa: S311


def backoff(failures: int, timings: Timings) -> float:
    """Return the seconds to wait after this many consecutive failures."""
    pause = timings.first_backoff * 2 ** (min(failures, 10) - 1)
    return jittered(min(pause, timings.max_backoff))


def one_line(error: BaseException) -> str:
    """Format an exception as a single log line."""
    details = (error.detail, error.hint) if isinstance(error, PgqError) else ()
    detail = f" ({'; '.join(filter(None, details))})" if any(details) else ""
    return " ".join(f"{type(error).__name__}: {error}{detail}".split())


class Outage:
    """Tracks the failures of a worker's components, and logs an outage's causes and its end.

    Failures are ignored while the watchdog is aborting, because the worker causes them itself.
    A denied call is logged as a lack of `capability`.
    """

    def __init__(
        self,
        log: logging.Logger,
        watchdog: Watchdog | None = None,
        timings: Timings = TIMINGS,
        capability: str = "worker",
    ) -> None:
        self._denial = f"the role lacks the {capability} capability (see grant_access)"
        self._log = log
        self._watchdog = watchdog
        self._timings = timings
        self._lock = threading.Lock()
        self._failures: dict[str, int] = {}
        self._since = 0.0
        self.cause: str | None = None
        """The most recent problem of the current outage, or None if there is no outage."""
        self._was_denied = False
        self._logged_at: dict[str, float] = {}

    def failed(self, component: str, error: BaseException) -> float:
        """Record a failure and return the number of seconds to wait before retrying."""
        if self._watchdog is not None and self._watchdog.aborting:
            return self._timings.first_backoff
        now, cause = time.monotonic(), one_line(error)
        is_denied = isinstance(error, NotAllowed | psycopg.errors.InsufficientPrivilege)
        with self._lock:
            recent = {old: at for old, at in self._logged_at.items() if now - at < CAUSE_WINDOW}
            if not self._failures:
                self._since, recent = now, {}
            if cause in recent or len(recent) >= MAX_CAUSES:
                self._log.debug("%s: %s", component, cause)
            else:
                self._logged_at = recent | {cause: now}
                if is_denied:
                    self._log.warning("%s: %s", self._denial, cause)
                elif self._failures and not self._was_denied:
                    self._log.warning("database still unavailable: %s", cause)
                else:
                    self._log.warning("database unavailable, retrying: %s", cause)
            self._was_denied = is_denied
            self.cause = f"{self._denial if is_denied else 'the database is unavailable'}: {cause}"
            failures = self._failures[component] = self._failures.get(component, 0) + 1
        return backoff(failures, self._timings)

    def recovered(self, component: str) -> None:
        """Record a successful call. The outage ends when every component has recovered."""
        if not self._failures:
            return
        with self._lock:
            if self._failures.pop(component, None) is not None and not self._failures:
                self.cause = None
                seconds = time.monotonic() - self._since
                if self._was_denied:
                    self._log.info("calls are no longer denied after %.1f s", seconds)
                else:
                    self._log.info("database available again after %.1f s", seconds)
