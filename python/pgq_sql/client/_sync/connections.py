"""Connection sources: the client's built-in pool, or a pool that the caller provides."""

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

from ..._db._conninfo import Pool, check_pool, is_alive, pool_conninfo, with_defaults
from ...errors import InvalidState
from .isolation import inspect_session, set_session_default

Guard: TypeAlias = Callable[[Connection[Any]], AbstractContextManager[object]]
"""Wraps the setup queries of a new connection, so that a worker can apply a timeout to them."""


class OwnConnection(Connection[Any]):
    """A connection that belongs to one client, which can therefore reuse a cursor across calls."""

    cached_cursor: Cursor[Any] | None = None


class Connect(Protocol):
    """Opens a connection."""

    def __call__(self, guard: Guard, /) -> OwnConnection: ...


class Source(Protocol):
    """Provides the connections of a client."""

    def connection(self) -> AbstractContextManager[Connection[Any]]:
        """Borrow a connection for exclusive use until the context exits."""
        ...

    def connect(self, guard: Guard | None = None) -> OwnConnection:
        """Open an extra connection to the same database, which the caller must close."""
        ...

    def close(self) -> None:
        """Close the connections that this source owns."""


def open_connection(conninfo: str, guard: Guard = nullcontext) -> OwnConnection:
    """Open an autocommit connection."""
    conn = OwnConnection.connect(conninfo, autocommit=True)
    try:
        with guard(conn):
            session = inspect_session(conn)
    except BaseException:
        conn.close()
        raise
    if session.behind_pooler:
        # Clients of a pooler share server sessions, where prepared statement names would collide.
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
    """A pool of autocommit connections that are opened on demand."""

    def __init__(
        self, connect: Connect, limit: int, *, blocking: bool = True, guard: Guard = nullcontext
    ) -> None:
        self._connect = connect
        self._guard = guard
        self._limit = limit
        self._blocking = blocking
        self._in_use = 0
        self._idle: list[Connection[Any]] = []
        self._closed = False
        self._changed = Condition()
        self._pid = os.getpid()

    @contextmanager
    def connection(self) -> Iterator[Connection[Any]]:
        conn = self._acquire()
        try:
            if conn is None:
                conn = self.connect()
            yield conn
        finally:
            self._release(conn)

    def connect(self, guard: Guard | None = None) -> OwnConnection:
        return self._connect(guard or self._guard)

    def close(self) -> None:
        with self._changed:
            self._closed = True
            idle, self._idle = self._idle, []
        for conn in idle:
            conn.close()

    def _acquire(self) -> Connection[Any] | None:
        """Reserve a slot. Return an idle connection, or None if the caller must open one."""
        with self._changed:
            if self._pid != os.getpid():
                # A forked child must not use the sockets that it shares with its parent.
                self._idle, self._in_use, self._pid = [], 0, os.getpid()
            while self._in_use >= self._limit:
                if not self._blocking:
                    raise InvalidState(
                        f"all {self._limit} connections of the handlers are in use",
                        hint="Check whether a handler opens several transactions at once.",
                    )
                try:
                    self._changed.wait()
                except BaseException:
                    # A cancelled waiter may have consumed a notification, so wake the next waiter.
                    self._changed.notify()
                    raise
            self._in_use += 1
            while self._idle:
                conn = self._idle.pop()
                if is_alive(conn):
                    return conn
                conn.close()
        return None

    def _release(self, conn: Connection[Any] | None) -> None:
        with self._changed:
            self._in_use -= 1
            self._changed.notify()
            if conn is None:
                return
            if not self._closed and conn.info.transaction_status == TransactionStatus.IDLE:
                self._idle.append(conn)
                return
        conn.close()


class PoolConnections:
    """Borrows from a psycopg pool that the caller opens and closes."""

    def __init__(self, pool: Pool) -> None:
        check_pool(pool, "ConnectionPool")
        self._pool = pool

    @contextmanager
    def connection(self) -> Iterator[Connection[Any]]:
        while True:
            with self._pool.connection() as conn:
                if is_alive(conn):
                    yield conn
                    return
                # A server restart breaks all pooled connections. Skip them without failing a call.
                conn.close()

    def connect(self, guard: Guard | None = None) -> OwnConnection:
        # Use the pool's settings, which may list several hosts. The address of a pooled connection
        # would be wrong after a failover.
        return open_connection(with_defaults(pool_conninfo(self._pool)), guard or nullcontext)

    def close(self) -> None:
        pass
