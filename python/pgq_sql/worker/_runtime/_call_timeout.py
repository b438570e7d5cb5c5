"""Client-side timeouts for the worker's database calls."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import psycopg

from ..._db import _fork
from ..._db._conninfo import AnyConnection
from ..._db._socket_abort import AbortableConnection
from ._watchdog import Watchdog


class NoResponse(psycopg.OperationalError):
    """The worker aborted a connection while waiting for the database to respond."""

    __module__ = "pgq_sql.worker"


class TimedCall:
    """A database call in progress and its deadline."""

    __slots__ = ("_seconds", "_wake_by", "abortable", "deadline")

    def __init__(
        self, abortable: AbortableConnection, wake_by: Callable[[float], None], seconds: float
    ) -> None:
        self.abortable = abortable
        self._wake_by = wake_by
        self._seconds = seconds
        self.restart()

    def restart(self) -> None:
        """Set the deadline to a full timeout from now."""
        self.deadline = time.monotonic() + self._seconds
        self._wake_by(self.deadline)

    def pause(self) -> None:
        """Suspend the timeout until `restart`."""
        self.deadline = math.inf


class CallTimeout:
    """Aborts connections whose calls receive no response in time.

    TCP detects a failed network or host. It detects neither a live proxy or pooler that has lost
    its server, nor a statement that is waiting for a lock.
    """

    def __init__(self, watchdog: Watchdog, seconds: float) -> None:
        self.watchdog = watchdog
        self._seconds = seconds
        self._calls: set[TimedCall] = set()
        self._lock = threading.Lock()
        self._in_child = False
        watchdog.add(self._abort_overdue)
        _fork.register(self)

    def reset_in_child(self) -> None:
        """Stop using the watchdog, whose thread does not exist in a forked child."""
        self._lock, self._in_child = threading.Lock(), True

    def _wake_by(self, deadline: float) -> None:
        if not self._in_child:
            self.watchdog.wake_by(deadline)

    @contextmanager
    def guard(self, conn: AnyConnection, timeout: float = math.inf) -> Iterator[TimedCall]:
        """Abort `conn` and raise NoResponse if the block's call exceeds the timeout."""
        seconds = min(self._seconds, timeout)
        with AbortableConnection(conn) as abortable:
            call = TimedCall(abortable, self._wake_by, seconds)
            with self._lock:
                self._calls.add(call)
            self._wake_by(call.deadline)
            if self.watchdog.aborting:
                # The watchdog thread may already have exited.
                abortable.abort(immediately=True)
            try:
                yield call
            except psycopg.OperationalError as error:
                if abortable.aborted and self.watchdog.aborting:
                    raise NoResponse("the worker is stopping") from error
                if abortable.aborted:
                    raise NoResponse(f"no response within {seconds:g} s") from error
                raise
            finally:
                with self._lock:
                    self._calls.discard(call)

    def _abort_overdue(self, now: float) -> float:
        with self._lock:
            for call in self._calls:
                if call.deadline <= now or self.watchdog.aborting:
                    call.abortable.abort(immediately=self.watchdog.aborting)
            return min(
                (call.deadline for call in self._calls if call.deadline > now), default=math.inf
            )
