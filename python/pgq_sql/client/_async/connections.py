"""Connection sources: the client's built-in pool, or a pool that the caller provides."""

from __future__ import annotations

import sys
import time
from asyncio import Condition
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from inspect import signature
from typing import Any, Literal, Protocol
from weakref import WeakKeyDictionary

from psycopg import AsyncConnection, OperationalError
from psycopg.pq import TransactionStatus

from ..._db import _fork, _test_guard
from ..._db._conninfo import AsyncPool, check_pool, discard, is_null_pool
from ..._db._inherited_pools import has_threads, may_be_inherited
from ..._db._psycopg_private import idle_connections, pool_callback
from ..._db._sessions import REFUSALS, Sessions
from ...errors import InvalidState
from .._variants import async_check_loop_for, async_shared
from .connector import OwnConnection, failing_as_outage
from .isolation import is_behind_pooler


class Connect(Protocol):
    """Opens a connection."""

    async def __call__(self) -> AsyncConnection[Any]: ...


class Source(Protocol):
    """Provides the connections of a client."""

    def connection(self) -> AbstractAsyncContextManager[AsyncConnection[Any]]:
        """Borrow a connection for exclusive use until the context exits."""
        ...

    async def close(self) -> None:
        """Close the connections that this source owns."""


class Slots:
    """Counts the connections that are in use."""

    def __init__(self) -> None:
        self.in_use = 0
        self._changed = Condition()

    async def acquire(self, limit: int, blocking: bool) -> None:
        async with self._changed:
            while self.in_use >= limit:
                if not blocking:
                    raise InvalidState(
                        f"all {limit} connections of the handlers are in use",
                        hint="Check whether a handler opens several transactions at once.",
                    )
                try:
                    await self._changed.wait()
                except BaseException:
                    # A cancelled waiter may have consumed a notification, so wake the next waiter.
                    self._changed.notify()
                    raise
            self.in_use += 1

    async def release(self) -> None:
        async with self._changed:
            self.in_use -= 1
            self._changed.notify()


def _discard_if_stale(sessions: Sessions, conn: AsyncConnection[Any], refusal: Exception) -> None:
    if sessions.is_stale_after(conn, refusal):
        if is_behind_pooler(conn):
            # A pooler closes the server session of a client that leaves during a transaction.
            with suppress(OperationalError):
                conn.pgconn.send_query(b"begin")
        discard(conn)


def _is_outside_test(conn: AsyncConnection[Any]) -> bool:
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
        self._slots = async_shared(Slots)
        # Threads and event loops share this list without a lock, through pop, append and remove.
        self._idle: list[tuple[float, AsyncConnection[Any]]] = []

    def connection(self) -> AbstractAsyncContextManager[AsyncConnection[Any]]:
        _fork.notice()
        return Loan(self)

    async def close(self) -> None:
        _fork.notice()
        self._closed = True
        while (conn := self._pop_idle()) is not None:
            await conn.close()

    def close_now(self) -> None:
        """Close the connections without an event loop."""
        _fork.notice()
        self._closed = True
        while (conn := self._pop_idle()) is not None:
            conn.pgconn.finish()

    def _pop_idle(self) -> AsyncConnection[Any] | None:
        try:
            return self._idle.pop()[1]
        except IndexError:
            return None

    def _add_idle(self, conn: AsyncConnection[Any]) -> None:
        self._idle.append((time.monotonic(), conn))

    async def _put_back(self, conn: AsyncConnection[Any] | None) -> None:
        if conn is None:
            return
        is_idle = conn.pgconn.transaction_status == TransactionStatus.IDLE
        if self.keep_idle and is_idle and not getattr(conn, "needs_reset", False):
            self._add_idle(conn)
        else:
            await conn.close()
        if self._closed:
            await self.close()


class Loan:
    """Lends one connection of a pool. Every call needs one, and a generator would be slower."""

    def __init__(self, pool: OwnConnections) -> None:
        self._pool = pool
        self._conn: AsyncConnection[Any] | None = None

    async def __aenter__(self) -> AsyncConnection[Any]:
        pool = self._pool
        self._slots, self._idle = pool._slots(), pool._idle
        await self._slots.acquire(pool._limit, pool._blocking)
        try:
            return await self._take()
        except BaseException as error:
            await self.__aexit__(type(error), error, None)
            raise

    async def _take(self) -> AsyncConnection[Any]:
        """Return an idle connection that can serve, or else a new one."""
        while (conn := self._pool._pop_idle()) is not None:
            self._conn = conn
            if self._pool._sessions.can_serve(conn) and not _is_outside_test(conn):
                return conn
            await conn.close()
        return await self._open()

    async def _open(self) -> AsyncConnection[Any]:
        pool = self._pool
        conn = self._conn = await pool._new_connection()
        pool._sessions.register(conn)
        if pool._eager and self._slots.in_use + len(self._idle) < pool._limit:
            with suppress(OperationalError):
                async with pool.connection():
                    pass
        return conn

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        pool, conn = self._pool, self._conn
        if self._idle is not pool._idle:
            return  # the slot and the connection belong to the parent process
        try:
            try:
                if conn is not None and isinstance(error, REFUSALS):
                    _discard_if_stale(pool._sessions, conn, error)
            finally:
                await pool._put_back(conn)
        finally:
            await self._slots.release()


class ChildConnections(OwnConnections):
    """Takes the place of a caller's pool in a forked child, and follows its settings."""

    def __init__(self, pool: AsyncPool, connect: Connect, sessions: Sessions) -> None:
        limit = pool.max_size or sys.maxsize  # 0 means that a null pool has no limit
        super().__init__(connect, sessions, limit, keep_idle=not is_null_pool(pool))
        self._pool = pool
        self._expiries: WeakKeyDictionary[AsyncConnection[Any], float] = WeakKeyDictionary()

    @asynccontextmanager
    async def connection(self) -> AsyncIterator[AsyncConnection[Any]]:
        while True:
            async with super().connection() as conn:
                if not await self._can_lend(conn):
                    discard(conn)
                    continue
                try:
                    yield conn
                finally:
                    if conn.pgconn.transaction_status == TransactionStatus.IDLE:
                        # The caller's work has ended, so a failure only costs the connection.
                        with suppress(OperationalError):
                            await self._run_callback("reset", conn)
                return

    async def _can_lend(self, conn: AsyncConnection[Any]) -> bool:
        expiry = self._expiries.get(conn)
        if expiry is None:
            self._expiries[conn] = time.monotonic() + self._pool.max_lifetime
            # If a new connection fails the check, another one would fail too.
            await self._run_callback("check", conn)
            return True
        if time.monotonic() >= expiry:
            return False
        try:
            await self._run_callback("check", conn)
        except OperationalError:
            return False
        return True

    async def _run_callback(
        self, name: Literal["check", "reset"], conn: AsyncConnection[Any]
    ) -> None:
        callback = pool_callback(self._pool, name)
        if callback is None:
            return
        try:
            with failing_as_outage(f"the pool's {name} callback failed"):
                await callback(conn)
                await conn.set_autocommit(True)  # raises if the callback left a transaction open
        except BaseException:
            discard(conn)
            raise


class PoolConnections:
    """Borrows from a psycopg pool that the caller opens and closes.

    An open pool does not work in a forked child, which therefore calls `connect` instead.
    """

    def __init__(self, pool: AsyncPool, connect: Connect, sessions: Sessions) -> None:
        check_pool(pool, "AsyncConnectionPool")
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

    def connection(
        self, timeout: float | None = None
    ) -> AbstractAsyncContextManager[AsyncConnection[Any]]:
        """`timeout` replaces that of the pool, unless a wrapper of the pool lacks the argument."""
        _fork.notice()
        if self._in_child is not None:
            return self._in_child.connection()
        if timeout is not None and "timeout" in signature(self._pool.connection).parameters:
            return self._borrow(timeout=timeout)
        return self._borrow()

    @asynccontextmanager
    async def _borrow(self, **options: float) -> AsyncIterator[AsyncConnection[Any]]:
        async_check_loop_for(self._pool)
        while True:
            async with self._pool.connection(**options) as conn:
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

    async def close(self) -> None:
        self._for_handlers = False
        if self._in_child is not None:
            await self._in_child.close()
