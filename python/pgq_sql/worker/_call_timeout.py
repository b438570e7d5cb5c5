"""Acting when a time has come, also while all other threads wait for the database."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

import psycopg

from .._db._conninfo import AnyConnection
from .._db._socket_abort import Line
from ._watchdog import Watchdog

CALL_TIMEOUT = 15.0
"""Seconds within which the database must answer a worker's call, whose statements take ms."""


class NoResponse(psycopg.OperationalError):
    """The database has not answered for too long; the connection was given up."""


class Call:
    """A connection in use, whose server must answer in time."""

    __slots__ = ("_seconds", "_watchdog", "deadline", "line")

    def __init__(self, line: Line, watchdog: Watchdog, seconds: float) -> None:
        self.line = line
        self._watchdog = watchdog
        self._seconds = seconds
        self.restart()

    def restart(self) -> None:
        """The time runs, from now on."""
        self.deadline = time.monotonic() + self._seconds
        self._watchdog.wake_by(self.deadline)

    def pause(self) -> None:
        """It runs no more: what is done now is not ours."""
        self.deadline = math.inf


class CallTimeout:
    """Gives up connections on which no answer comes.

    TCP tells when a network or a machine is gone. It does not when what answers it is alive: a
    proxy, or a pooler, that has lost its server. Nor does it end the wait for a lock.
    """

    def __init__(self, watchdog: Watchdog, seconds: float = CALL_TIMEOUT) -> None:
        self._watchdog = watchdog
        self._seconds = seconds
        self._calls: set[Call] = set()
        self._lock = threading.Lock()
        watchdog.add(self._abort_overdue)

    @contextmanager
    def guard(self, conn: AnyConnection, timeout: float = math.inf) -> Iterator[Call]:
        """Around a call; Unanswered if it took too long."""
        seconds = min(self._seconds, timeout)
        with Line(conn) as line:
            call = Call(line, self._watchdog, seconds)
            with self._lock:
                self._calls.add(call)
            self._watchdog.wake_by(call.deadline)
            if self._watchdog.aborting:
                # Maybe nobody looks any more.
                line.cut(at_once=True)
            try:
                yield call
            except psycopg.OperationalError as error:
                if line.is_cut and self._watchdog.aborting:
                    raise NoResponse("the worker ends") from error
                if line.is_cut:
                    raise NoResponse(f"no answer within {seconds:g} s") from error
                raise
            finally:
                with self._lock:
                    self._calls.discard(call)

    def _abort_overdue(self, now: float) -> float:
        with self._lock:
            for call in self._calls:
                if call.deadline <= now or self._watchdog.aborting:
                    call.line.cut(at_once=self._watchdog.aborting)
            return min(
                (call.deadline for call in self._calls if call.deadline > now), default=math.inf
            )
