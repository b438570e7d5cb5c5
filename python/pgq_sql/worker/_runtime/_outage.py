"""Backoff and logging during database outages."""

from __future__ import annotations

import random
import threading
import time
from typing import NamedTuple

import psycopg

from ..._loggers import SafeLogger
from ...errors import NotAllowed, PgqError, VersionMismatch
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


def needs_migration(error: BaseException) -> bool:
    """Return whether an error says that the schema is installed, but older than the package."""
    return isinstance(error, VersionMismatch) and error._needs_migration


class _Texts(NamedTuple):
    """The descriptions of one kind of outage."""

    problem: str
    first_warning: str
    later_warning: str
    end: str


_UNAVAILABLE = _Texts(
    "the database is unavailable",
    "database unavailable, retrying",
    "database still unavailable",
    "database available again",
)
_UNMIGRATED = _Texts(
    "the worker is waiting for a migration",
    "waiting for a migration",
    "still waiting for a migration",
    "the schema has been migrated",
)


class Outage:
    """Tracks the failures of a worker's components, and logs an outage's causes and its end.

    Failures are ignored while the watchdog is aborting, because the worker causes them itself.
    A denied call is logged as a lack of `capability`.
    """

    def __init__(
        self,
        log: SafeLogger,
        watchdog: Watchdog | None = None,
        timings: Timings = TIMINGS,
        capability: str = "worker",
    ) -> None:
        denial = f"the role lacks the {capability} capability (see grant_access)"
        self._denied = _Texts(denial, denial, denial, "calls are no longer denied")
        self._log = log
        self._watchdog = watchdog
        self._timings = timings
        self._lock = threading.Lock()
        self._failures: dict[str, int] = {}
        self._since = 0.0
        self.cause: str | None = None
        """The most recent problem of the current outage, or None if there is no outage."""
        self._texts = _UNAVAILABLE
        self._logged_at: dict[str, float] = {}

    def failed(self, component: str, error: BaseException) -> float:
        """Record a failure and return the number of seconds to wait before retrying."""
        if self._watchdog is not None and self._watchdog.aborting:
            return self._timings.first_backoff
        now, cause, texts = time.monotonic(), one_line(error), self._texts_for(error)
        with self._lock:
            recent = {old: at for old, at in self._logged_at.items() if now - at < CAUSE_WINDOW}
            if not self._failures:
                self._since, recent = now, {}
            if texts is _UNMIGRATED and self._texts is not _UNMIGRATED:
                recent = {}  # otherwise the last line would say that the database is unavailable
            if cause in recent or len(recent) >= MAX_CAUSES:
                self._log.debug("%s: %s", component, cause)
            else:
                self._logged_at = recent | {cause: now}
                continues = self._failures and texts is self._texts
                warning = texts.later_warning if continues else texts.first_warning
                self._log.warning("%s: %s", warning, cause)
            self._texts, self.cause = texts, f"{texts.problem}: {cause}"
            failures = self._failures[component] = self._failures.get(component, 0) + 1
        return backoff(failures, self._timings)

    def recovered(self, component: str) -> None:
        """Record a successful call. The outage ends when every component has recovered."""
        if not self._failures:
            return
        with self._lock:
            if self._failures.pop(component, None) is not None and not self._failures:
                self.cause = None
                self._log.info("%s after %.1f s", self._texts.end, time.monotonic() - self._since)

    def _texts_for(self, error: BaseException) -> _Texts:
        if isinstance(error, NotAllowed | psycopg.errors.InsufficientPrivilege):
            return self._denied
        return _UNMIGRATED if needs_migration(error) else _UNAVAILABLE
