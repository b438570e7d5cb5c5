"""Finds out whether a server accepts the statement that begins a child process's transactions.

A DO block could catch the rejection in each transaction, but it would take the snapshot before the
application has run SET TRANSACTION or LOCK TABLE.
"""

from __future__ import annotations

from typing import Any
from weakref import WeakKeyDictionary

from psycopg import AsyncConnection, AsyncCursor, Cursor
from psycopg.errors import InvalidParameterValue

from ..._db._conninfo import AnyConnection
from ._held_job import HeldJob, context_of

_accepts: WeakKeyDictionary[AnyConnection, bool] = WeakKeyDictionary()


async def accepted_setup(job: HeldJob, conn: AnyConnection) -> str:
    """Return the `setup` of the job's worker, or "" if the server rejects it. Call before BEGIN."""
    if not (setup := context_of(job).setup):
        return ""
    if conn not in _accepts:
        _accepts[conn] = await _try(conn, setup)
    return setup if _accepts[conn] else ""


async def _try(conn: Any, statement: str) -> bool:
    # The connection's own cursor class may be a tracer's, which can corrupt a statement in bytes.
    try:
        if isinstance(conn, AsyncConnection):
            async with conn.transaction():
                await AsyncCursor(conn).execute(statement.encode(), prepare=False)
        else:
            with conn.transaction():
                Cursor(conn).execute(statement.encode(), prepare=False)
    except InvalidParameterValue:
        return False
    return True
