"""Runs queue calls at READ COMMITTED, whatever the default isolation level is.

At a stricter level `claim` skips maintenance, and several functions reject the call. The level is
set per transaction, because a session setting would also apply to `job.transaction()`, to other
users of a pool and to other clients of a pooler.
"""

from __future__ import annotations

import math
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from psycopg import AsyncConnection, AsyncCursor, Error, IsolationLevel
from psycopg.pq import TransactionStatus
from psycopg.rows import tuple_row

from ..._db._conninfo import discard

RECHECK_AFTER = 5.0
"""Seconds until the default is read again through a pooler, which replaces its server sessions."""

_INSPECT = """\
select pg_backend_pid(), current_setting('default_transaction_isolation') = 'read committed'"""


class Session(NamedTuple):
    """What is known about the server session of a connection."""

    behind_pooler: bool
    read_committed: bool
    valid_until: float = math.inf


_sessions: WeakKeyDictionary[AsyncConnection[Any], Session] = WeakKeyDictionary()


async def inspect_session(conn: AsyncConnection[Any]) -> Session:
    """Return the session of an idle autocommit connection; query the server unless it is cached."""
    session = _sessions.get(conn)
    if session is None or session.valid_until <= time.monotonic():
        cursor = await AsyncCursor(conn, row_factory=tuple_row).execute(_INSPECT, prepare=False)
        ((pid, is_default),) = await cursor.fetchall()
        behind_pooler = pid != conn.info.backend_pid
        lifetime = RECHECK_AFTER if behind_pooler and is_default else math.inf
        session = _sessions[conn] = Session(behind_pooler, is_default, time.monotonic() + lifetime)
    return session


async def keeps_snapshot(conn: AsyncConnection[Any]) -> bool:
    """Return whether a transaction on this connection would be above READ COMMITTED."""
    if conn.isolation_level is not None:
        return conn.isolation_level > IsolationLevel.READ_COMMITTED
    if conn.autocommit:
        return not (await inspect_session(conn)).read_committed
    if conn.pgconn.transaction_status != TransactionStatus.IDLE:
        return True  # the pool has begun a transaction, whose level is unknown
    await conn.set_autocommit(True)
    try:
        return await keeps_snapshot(conn)
    finally:
        try:
            await conn.set_autocommit(False)
        except Error:
            # The query was interrupted. A pool must not reuse the changed connection.
            discard(conn)


def is_behind_pooler(conn: AsyncConnection[Any]) -> bool:
    """Return whether `inspect_session` has found a pooler."""
    return (session := _sessions.get(conn)) is not None and session.behind_pooler


async def set_session_default(conn: AsyncConnection[Any]) -> None:
    """Make READ COMMITTED the default of a direct connection that runs only queue calls.

    Each call then takes one round trip, and a reload of the server's configuration has no effect.
    """
    if not (await inspect_session(conn)).behind_pooler:
        await conn.execute("set default_transaction_isolation = 'read committed'")
        _sessions[conn] = Session(behind_pooler=False, read_committed=True)


@asynccontextmanager
async def read_committed(conn: AsyncConnection[Any]) -> AsyncIterator[None]:
    """Run the block at READ COMMITTED, in an explicit transaction only if that is necessary.

    An open transaction or pipeline keeps its level.
    """
    if await needs_transaction(conn):
        async with queue_transaction(conn):
            yield
    else:
        yield


async def needs_transaction(conn: AsyncConnection[Any]) -> bool:
    """Return whether `read_committed` would begin a transaction."""
    if conn.pgconn.transaction_status != TransactionStatus.IDLE or conn.pgconn.pipeline_status:
        return False
    return not (conn.autocommit and (await inspect_session(conn)).read_committed)


@asynccontextmanager
async def queue_transaction(conn: AsyncConnection[Any]) -> AsyncIterator[None]:
    """Run the block in one READ COMMITTED transaction on an idle connection."""
    previous = conn.isolation_level
    try:
        await conn.set_isolation_level(IsolationLevel.READ_COMMITTED)
        async with conn.transaction():
            yield
    finally:
        try:
            await conn.set_isolation_level(previous)
        except Error:
            # BEGIN or COMMIT was interrupted. A pool must not reuse the changed connection.
            discard(conn)
