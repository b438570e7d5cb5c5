"""Where a client's connections come from."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import (
    AbstractContextManager,
    contextmanager,
    nullcontext,
)
from threading import Condition
from typing import Any, Protocol, TypeAlias

from psycopg import Connection, Cursor
from psycopg.pq import TransactionStatus

from ..._db._conninfo import Pool, check_pool, complete, lives, of_pool
from ...errors import InvalidState
from .isolation import inspect_session, set_session_default

Guard: TypeAlias = Callable[[Connection[Any]], AbstractContextManager[object]]
"""Put around what is asked on a new connection, which may never answer."""


class OwnConnection(Connection[Any]):
    """A connection that nobody else uses for calls, which may so share a cursor."""

    calls: Cursor[Any] | None = None


class Connect(Protocol):
    """Makes connections."""

    def __call__(self, guard: Guard, /) -> OwnConnection: ...


class Source(Protocol):
    """Lends connections."""

    def connection(self) -> AbstractContextManager[Connection[Any]]:
        """Lend a connection; it is ours until the context ends."""
        ...

    def connect(self, guard: Guard | None = None) -> OwnConnection:
        """Make another connection to the same database, for the caller to close."""
        ...

    def close(self) -> None:
        """Lend no more."""


def open_connection(conninfo: str, guard: Guard = nullcontext) -> OwnConnection:
    """A new autocommit connection."""
    conn = OwnConnection.connect(conninfo, autocommit=True)
    try:
        with guard(conn):
            session = inspect_session(conn)
    except BaseException:
        conn.close()
        raise
    if session.behind_pooler:
        # A pooler: what one client prepares on a server's session, another would run by its name.
        conn.prepare_threshold = None
    return conn


def open_worker_connection(source: Source, guard: Guard) -> OwnConnection:
    """Open a connection that runs a worker's queue calls and never a handler's SQL."""
    conn = source.connect(guard)
    try:
        with guard(conn):
            set_session_default(conn)
    except BaseException:
        conn.close()
        raise
    return conn


class OwnConnections:
    """Autocommit connections, opened when needed and kept for the next call."""

    def __init__(
        self, connect: Connect, limit: int, *, waits: bool = True, guard: Guard = nullcontext
    ) -> None:
        self._connect = connect
        self._guard = guard
        self._limit = limit
        self._waits = waits
        self._lent = 0
        self._idle: list[Connection[Any]] = []
        self._closed = False
        self._changed = Condition()
        self._process = os.getpid()

    @contextmanager
    def connection(self) -> Iterator[Connection[Any]]:
        conn = self._take()
        try:
            if conn is None:
                conn = self.connect()
            yield conn
        finally:
            self._give_back(conn)

    def connect(self, guard: Guard | None = None) -> OwnConnection:
        return self._connect(guard or self._guard)

    def close(self) -> None:
        with self._changed:
            self._closed = True
            idle, self._idle = self._idle, []
        for conn in idle:
            conn.close()

    def _take(self) -> Connection[Any] | None:
        """An idle connection, or None for leave to make one."""
        with self._changed:
            if self._process != os.getpid():
                # A forked child that used its parent's connections would mix up both.
                self._idle, self._lent, self._process = [], 0, os.getpid()
            while self._lent >= self._limit:
                if not self._waits:
                    raise InvalidState(
                        f"all {self._limit} connections of the handlers are in use",
                        hint="Does one of them hold several transactions at once?",
                    )
                try:
                    self._changed.wait()
                except BaseException:
                    # Whoever was cancelled may have taken the word that was meant for another.
                    self._changed.notify()
                    raise
            self._lent += 1
            while self._idle:
                conn = self._idle.pop()
                if lives(conn):
                    return conn
                conn.close()
        return None

    def _give_back(self, conn: Connection[Any] | None) -> None:
        with self._changed:
            self._lent -= 1
            self._changed.notify()
            if conn is None:
                return
            if not self._closed and conn.info.transaction_status == TransactionStatus.IDLE:
                self._idle.append(conn)
                return
        conn.close()


class PoolConnections:
    """The connections of a pool that the caller made, and closes."""

    def __init__(self, pool: Pool) -> None:
        check_pool(pool, "ConnectionPool")
        self._pool = pool

    @contextmanager
    def connection(self) -> Iterator[Connection[Any]]:
        while True:
            with self._pool.connection() as conn:
                if lives(conn):
                    yield conn
                    return
                # After a restart of the server all of them are: one failure for each is too many.
                conn.close()

    def connect(self, guard: Guard | None = None) -> OwnConnection:
        # Not where one of its connections leads: that may be one of several hosts, which is lost
        # when another takes over.
        return open_connection(complete(of_pool(self._pool)), guard or nullcontext)

    def close(self) -> None:
        pass
