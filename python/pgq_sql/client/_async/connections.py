"""Connection sources: the client's built-in pool, or a pool that the caller provides."""

from __future__ import annotations

import os
from asyncio import Condition
from collections.abc import AsyncIterator, Callable
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    asynccontextmanager,
    nullcontext,
)
from typing import Any, Protocol, TypeAlias

from psycopg import AsyncConnection, AsyncCursor
from psycopg.pq import TransactionStatus

from ..._db._conninfo import AsyncPool, check_pool, is_alive, pool_conninfo, with_defaults
from ...errors import InvalidState
from .isolation import inspect_session, set_session_default

Guard: TypeAlias = Callable[[AsyncConnection[Any]], AbstractContextManager[object]]
"""Wraps the setup queries of a new connection, so that a worker can apply a timeout to them."""


class OwnConnection(AsyncConnection[Any]):
    """A connection that belongs to one client, which can therefore reuse a cursor across calls."""

    cached_cursor: AsyncCursor[Any] | None = None


class Connect(Protocol):
    """Opens a connection."""

    async def __call__(self, guard: Guard, /) -> OwnConnection: ...


class Source(Protocol):
    """Provides the connections of a client."""

    def connection(self) -> AbstractAsyncContextManager[AsyncConnection[Any]]:
        """Borrow a connection for exclusive use until the context exits."""
        ...

    async def connect(self, guard: Guard | None = None) -> OwnConnection:
        """Open an extra connection to the same database, which the caller must close."""
        ...

    async def close(self) -> None:
        """Close the connections that this source owns."""


async def open_connection(conninfo: str, guard: Guard = nullcontext) -> OwnConnection:
    """Open an autocommit connection."""
    conn = await OwnConnection.connect(conninfo, autocommit=True)
    try:
        with guard(conn):
            session = await inspect_session(conn)
    except BaseException:
        await conn.close()
        raise
    if session.behind_pooler:
        # Clients of a pooler share server sessions, where prepared statement names would collide.
        conn.prepare_threshold = None
    return conn


async def open_worker_connection(source: Source, guard: Guard) -> OwnConnection:
    """Open a connection that runs a worker's queue calls and never a handler's SQL."""
    conn = await source.connect(guard)
    try:
        with guard(conn):
            await set_session_default(conn)
    except BaseException:
        await conn.close()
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
        self._idle: list[AsyncConnection[Any]] = []
        self._closed = False
        self._changed = Condition()
        self._pid = os.getpid()

    @asynccontextmanager
    async def connection(self) -> AsyncIterator[AsyncConnection[Any]]:
        conn = await self._acquire()
        try:
            if conn is None:
                conn = await self.connect()
            yield conn
        finally:
            await self._release(conn)

    async def connect(self, guard: Guard | None = None) -> OwnConnection:
        return await self._connect(guard or self._guard)

    async def close(self) -> None:
        async with self._changed:
            self._closed = True
            idle, self._idle = self._idle, []
        for conn in idle:
            await conn.close()

    async def _acquire(self) -> AsyncConnection[Any] | None:
        """Reserve a slot. Return an idle connection, or None if the caller must open one."""
        async with self._changed:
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
                    await self._changed.wait()
                except BaseException:
                    # A cancelled waiter may have consumed a notification, so wake the next waiter.
                    self._changed.notify()
                    raise
            self._in_use += 1
            while self._idle:
                conn = self._idle.pop()
                if is_alive(conn):
                    return conn
                await conn.close()
        return None

    async def _release(self, conn: AsyncConnection[Any] | None) -> None:
        async with self._changed:
            self._in_use -= 1
            self._changed.notify()
            if conn is None:
                return
            if not self._closed and conn.info.transaction_status == TransactionStatus.IDLE:
                self._idle.append(conn)
                return
        await conn.close()


class PoolConnections:
    """Borrows from a psycopg pool that the caller opens and closes."""

    def __init__(self, pool: AsyncPool) -> None:
        check_pool(pool, "AsyncConnectionPool")
        self._pool = pool

    @asynccontextmanager
    async def connection(self) -> AsyncIterator[AsyncConnection[Any]]:
        while True:
            async with self._pool.connection() as conn:
                if is_alive(conn):
                    yield conn
                    return
                # A server restart breaks all pooled connections. Skip them without failing a call.
                await conn.close()

    async def connect(self, guard: Guard | None = None) -> OwnConnection:
        # Use the pool's settings, which may list several hosts. The address of a pooled connection
        # would be wrong after a failover.
        return await open_connection(with_defaults(pool_conninfo(self._pool)), guard or nullcontext)

    async def close(self) -> None:
        pass
