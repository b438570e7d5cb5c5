"""Connection sources: the client's built-in pool, or a pool that the caller provides."""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from inspect import signature
from threading import Condition
from typing import Any, Literal, Protocol
from weakref import WeakKeyDictionary

from psycopg import Connection, OperationalError
from psycopg.pq import TransactionStatus

from ..._db import _fork, _test_guard
from ..._db._conninfo import Pool, check_pool, discard, is_null_pool
from ..._db._inherited_pools import has_threads, may_be_inherited
from ..._db._psycopg_private import idle_connections, pool_callback
from ..._db._sessions import REFUSALS, Sessions
from ...errors import InvalidState
from .._variants import check_loop_for, shared
from .connector import OwnConnection, failing_as_outage
from .isolation import is_behind_pooler


class Connect(Protocol):
    """Opens a connection."""

    def __call__(self) -> Connection[Any]: ...


class Source(Protocol):
    """Provides the connections of a client."""

    def connection(self) -> AbstractContextManager[Connection[Any]]:
        """Borrow a connection for exclusive use until the context exits."""
        ...

    def close(self) -> None:
        """Close the connections that this source owns."""


class Slots:
    """Counts the connections that are in use."""

    def __init__(self) -> None:
        self.in_use = 0
        self._changed = Condition()

    def acquire(self, limit: int, blocking: bool) -> None:
        with self._changed:
            while self.in_use >= limit:
                if not blocking:
                    raise InvalidState(
                        f"all {limit} connections of the handlers are in use",
                        hint="Check whether a handler opens several transactions at once.",
                    )
                try:
                    self._changed.wait()
                except BaseException:
                    # A cancelled waiter may have consumed a notification, so wake the next waiter.
                    self._changed.notify()
                    raise
            self.in_use += 1

    def release(self) -> None:
        with self._changed:
            self.in_use -= 1
            self._changed.notify()


def _discard_if_stale(sessions: Sessions, conn: Connection[Any], refusal: Exception) -> None:
    if sessions.is_stale_after(conn, refusal):
        if is_behind_pooler(conn):
            # A pooler closes the server session of a client that leaves during a transaction.
            with suppress(OperationalError):
                conn.pgconn.send_query(b"begin")
        discard(conn)


def _is_outside_test(conn: Connection[Any]) -> bool:
    """Return whether the running test must not use a connection that was opened before it."""
    active = _test_guard.active
    if not active or not isinstance(conn, OwnConnection):
        return False
    return conn.from_environment and conn.info.dbname not in active


class OwnConnections:
    """A pool of autocommit connections that are opened on demand, or all at once if `eager`."""

    def __init__(
        self,
        connect: Connect,
        sessions: Sessions,
        limit: int,
        *,
        blocking: bool = True,
        eager: bool = False,
        keep_idle: bool = True,
    ) -> None:
        self._new_connection = connect
        self._sessions = sessions
        self._limit = limit
        self._blocking = blocking
        self._eager = eager
        self.keep_idle = keep_idle
        self._closed = False
        self.reset_in_child()
        _fork.register(self)

    def reset_in_child(self) -> None:
        self._slots = shared(Slots)
        # Threads and event loops share this list without a lock, through pop, append and remove.
        self._idle: list[tuple[float, Connection[Any]]] = []

    def connection(self) -> AbstractContextManager[Connection[Any]]:
        _fork.notice()
        return Loan(self)

    def close(self) -> None:
        _fork.notice()
        self._closed = True
        while (conn := self._pop_idle()) is not None:
            conn.close()

    def close_now(self) -> None:
        """Close the connections without an event loop."""
        _fork.notice()
        self._closed = True
        while (conn := self._pop_idle()) is not None:
            conn.pgconn.finish()

    def _pop_idle(self) -> Connection[Any] | None:
        try:
            return self._idle.pop()[1]
        except IndexError:
            return None

    def _add_idle(self, conn: Connection[Any]) -> None:
        self._idle.append((time.monotonic(), conn))

    def _put_back(self, conn: Connection[Any] | None) -> None:
        if conn is None:
            return
        is_idle = conn.pgconn.transaction_status == TransactionStatus.IDLE
        if self.keep_idle and is_idle and not getattr(conn, "needs_reset", False):
            self._add_idle(conn)
        else:
            conn.close()
        if self._closed:
            self.close()


class Loan:
    """Lends one connection of a pool. Every call needs one, and a generator would be slower."""

    def __init__(self, pool: OwnConnections) -> None:
        self._pool = pool
        self._conn: Connection[Any] | None = None

    def __enter__(self) -> Connection[Any]:
        pool = self._pool
        self._slots, self._idle = pool._slots(), pool._idle
        self._slots.acquire(pool._limit, pool._blocking)
        try:
            return self._take()
        except BaseException as error:
            self.__exit__(type(error), error, None)
            raise

    def _take(self) -> Connection[Any]:
        """Return an idle connection that can serve, or else a new one."""
        while (conn := self._pool._pop_idle()) is not None:
            self._conn = conn
            if self._pool._sessions.can_serve(conn) and not _is_outside_test(conn):
                return conn
            conn.close()
        return self._open()

    def _open(self) -> Connection[Any]:
        pool = self._pool
        conn = self._conn = pool._new_connection()
        pool._sessions.register(conn)
        if pool._eager and self._slots.in_use + len(self._idle) < pool._limit:
            with suppress(OperationalError), pool.connection():
                pass
        return conn

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        pool, conn = self._pool, self._conn
        if self._idle is not pool._idle:
            return  # the slot and the connection belong to the parent process
        try:
            try:
                if conn is not None and isinstance(error, REFUSALS):
                    _discard_if_stale(pool._sessions, conn, error)
            finally:
                pool._put_back(conn)
        finally:
            self._slots.release()


class ChildConnections(OwnConnections):
    """Takes the place of a caller's pool in a forked child, and follows its settings."""

    def __init__(self, pool: Pool, connect: Connect, sessions: Sessions) -> None:
        limit = pool.max_size or sys.maxsize  # 0 means that a null pool has no limit
        super().__init__(connect, sessions, limit, keep_idle=not is_null_pool(pool))
        self._pool = pool
        self._expiries: WeakKeyDictionary[Connection[Any], float] = WeakKeyDictionary()

    @contextmanager
    def connection(self) -> Iterator[Connection[Any]]:
        while True:
            with super().connection() as conn:
                if not self._can_lend(conn):
                    discard(conn)
                    continue
                try:
                    yield conn
                finally:
                    if conn.pgconn.transaction_status == TransactionStatus.IDLE:
                        # The caller's work has ended, so a failure only costs the connection.
                        with suppress(OperationalError):
                            self._run_callback("reset", conn)
                return

    def _can_lend(self, conn: Connection[Any]) -> bool:
        expiry = self._expiries.get(conn)
        if expiry is None:
            self._expiries[conn] = time.monotonic() + self._pool.max_lifetime
            # If a new connection fails the check, another one would fail too.
            self._run_callback("check", conn)
            return True
        if time.monotonic() >= expiry:
            return False
        try:
            self._run_callback("check", conn)
        except OperationalError:
            return False
        return True

    def _run_callback(self, name: Literal["check", "reset"], conn: Connection[Any]) -> None:
        callback = pool_callback(self._pool, name)
        if callback is None:
            return
        try:
            with failing_as_outage(f"the pool's {name} callback failed"):
                callback(conn)
                conn.set_autocommit(True)  # raises if the callback left a transaction open
        except BaseException:
            discard(conn)
            raise


class PoolConnections:
    """Borrows from a psycopg pool that the caller opens and closes.

    An open pool does not work in a forked child, which therefore calls `connect` instead.
    """

    def __init__(self, pool: Pool, connect: Connect, sessions: Sessions) -> None:
        check_pool(pool, "ConnectionPool")
        self._pool = pool
        self._new_connection = connect
        self._sessions = sessions
        self._for_handlers = False
        self._in_child: ChildConnections | None = None
        _fork.register(self)
        if has_threads(pool):
            self.reset_in_child()  # a child can create a client for its parent's pool

    def for_handlers(self, connect: Connect) -> Source:
        """Return a source for job transactions, which can be closed without affecting this one."""
        _fork.notice()
        if self._in_child is not None:
            return ChildConnections(self._pool, connect, self._sessions)
        source = PoolConnections(self._pool, connect, self._sessions)
        source._for_handlers = True
        return source

    def reset_in_child(self) -> None:
        if self._in_child is None and not self._pool.closed and may_be_inherited(self._pool):
            self._in_child = ChildConnections(self._pool, self._new_connection, self._sessions)
            if self._for_handlers:
                # Any idle connection of the pool may carry one of the parent's next transactions.
                for conn in idle_connections(self._pool):
                    _fork.detach(conn)

    def connection(self, timeout: float | None = None) -> AbstractContextManager[Connection[Any]]:
        """`timeout` replaces that of the pool, unless a wrapper of the pool lacks the argument."""
        _fork.notice()
        if self._in_child is not None:
            return self._in_child.connection()
        if timeout is not None and "timeout" in signature(self._pool.connection).parameters:
            return self._borrow(timeout=timeout)
        return self._borrow()

    @contextmanager
    def _borrow(self, **options: float) -> Iterator[Connection[Any]]:
        check_loop_for(self._pool)
        while True:
            with self._pool.connection(**options) as conn:
                if self._sessions.can_serve(conn):
                    _fork.connections.add(conn)
                    try:
                        yield conn
                    except REFUSALS as refusal:
                        _discard_if_stale(self._sessions, conn, refusal)
                        raise
                    finally:
                        _fork.connections.discard(conn)
                    return
                # A restart or switchover affects all pooled connections, so try the next.
                discard(conn)

    def close(self) -> None:
        self._for_handlers = False
        if self._in_child is not None:
            self._in_child.close()
