"""Finds the test's transaction, given `conn=` or a default connection."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

import psycopg
from psycopg.pq import TransactionStatus

from ..._db._caller_transaction import async_joined, joined
from ..._db._session_binds import connection_of
from ._base import AsyncTransaction, Transaction

Default = Callable[[], object] | None

HAS_WRITTEN = "select pg_catalog.pg_current_xact_id_if_assigned() is not null"


def find(conn: object, defaults: Sequence[Default]) -> Transaction | None:
    """Return the transaction to work in, or None if the helper should use its own connections."""
    given = conn is not None
    conn = _unwrapped(conn if given else _first(defaults))
    if isinstance(conn, Transaction):
        return conn
    if conn is None or (not given and _is_async(conn)):
        return None
    if _is_async(conn):
        raise TypeError("conn is an async connection; await the async_ version of this function")
    joined(conn)  # rejects other types
    if _is_django(conn):
        from ._django import DjangoTransaction

        conn.cursor().close()  # raises in a test that may not use the database
        return None if conn.get_autocommit() else DjangoTransaction(conn)
    if not _is_sqlalchemy(conn):
        return Transaction(conn) if _is_open(conn) or (given and not conn.autocommit) else None
    from sqlalchemy.orm import Session

    from ._sqlalchemy import ConnectionTransaction, SessionTransaction

    if not (given or _belongs_to_test(conn)):
        return None
    return SessionTransaction(conn) if isinstance(conn, Session) else ConnectionTransaction(conn)


async def async_find(conn: object, defaults: Sequence[Default]) -> Transaction | None:
    """Like `find`, in a coroutine. The connection may be async."""
    given = conn is not None
    found = conn if given else _first(defaults)
    if _is_django(found):
        from asgiref.sync import sync_to_async

        # The test's connection belongs to the thread that runs its ORM calls.
        return await sync_to_async(find)(conn, defaults)
    found = _unwrapped(found)
    if not _is_async(found):
        return find(conn, defaults)
    if not _is_sqlalchemy(found):
        is_open = _is_open(found) or (given and not getattr(found, "autocommit", True))
        return AsyncTransaction(found) if is_open else None
    from ._sqlalchemy import AsyncSqlAlchemyTransaction

    joins = given or await found.run_sync(_belongs_to_test)
    return AsyncSqlAlchemyTransaction(found) if joins else None


def _first(defaults: Sequence[Default]) -> Any:
    for current in filter(None, defaults):
        # Flask has no session outside an application context.
        with suppress(RuntimeError, LookupError):
            found = current()
            if found is not None:
                return found if _is_django(found) else _unwrapped(found)
    return None


def _unwrapped(conn: Any) -> Any:
    """Return the object for which a cursor or a proxy stands in this thread."""
    if isinstance(conn, psycopg.Cursor | psycopg.AsyncCursor):
        return conn.connection
    if _is_django(conn):
        from django.db import connections
        from django.utils.connection import ConnectionProxy

        return connections[conn.alias] if isinstance(conn, ConnectionProxy) else conn
    return conn() if _is_sqlalchemy(conn) and hasattr(conn, "session_factory") else conn


def _belongs_to_test(conn: Any) -> bool:
    """Return whether a default connection or session of SQLAlchemy holds the test's work.

    A session that has only read does not. Handlers with other sessions could not see its claims.
    """
    from sqlalchemy.orm import Session

    from ._sqlalchemy import outer_connection

    if not isinstance(conn, Session):
        return bool(conn.in_transaction())
    if outer_connection(conn) is not None:
        return True
    return conn.in_transaction() and bool(connection_of(conn).exec_driver_sql(HAS_WRITTEN).scalar())


def _is_open(conn: Any) -> bool:
    if hasattr(conn, "is_in_transaction"):
        return bool(conn.is_in_transaction())
    return bool(conn.info.transaction_status != TransactionStatus.IDLE)


def _is_async(conn: Any) -> bool:
    if isinstance(conn, Transaction):
        return False
    try:
        async_joined(conn)
    except TypeError:
        return False
    return True


def _comes_from(package: str, conn: object) -> bool:
    return any(one.__module__.partition(".")[0] == package for one in type(conn).__mro__)


_is_django = partial(_comes_from, "django")
_is_sqlalchemy = partial(_comes_from, "sqlalchemy")
