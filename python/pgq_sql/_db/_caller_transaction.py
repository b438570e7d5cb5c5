"""Resolves the `conn=` argument, which runs a call in the caller's transaction."""

from __future__ import annotations

import sys
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Protocol, TypeAlias

import psycopg
from psycopg.pq import TransactionStatus
from psycopg.rows import tuple_row

from . import _drivers
from ._drivers import AsyncFetch, Fetch
from ._records import Texts
from ._session_binds import connection_of, sync_session

# These are protocols because type checkers treat a class of a missing or untyped package as Any.


class DjangoConnection(Protocol):
    """`django.db.connection`, or one of `django.db.connections`."""

    @property
    def vendor(self) -> str: ...

    def ensure_connection(self) -> None: ...


class Psycopg2Connection(Protocol):
    """A connection returned by `psycopg2.connect`."""

    @property
    def async_(self) -> int: ...

    def get_dsn_parameters(self) -> dict[str, str]: ...


class AsyncpgConnection(Protocol):
    """A connection returned by `asyncpg.connect` or by a pool's `acquire`."""

    def is_in_transaction(self) -> bool: ...


class SQLAlchemyConnection(Protocol):
    """A `Connection`, `Session` or `scoped_session` of SQLAlchemy."""

    def begin_nested(self) -> object: ...

    def commit(self) -> None: ...


class AsyncSQLAlchemyConnection(Protocol):
    """An `AsyncConnection`, `AsyncSession` or `async_scoped_session` of SQLAlchemy."""

    def begin_nested(self) -> object: ...

    def commit(self) -> Awaitable[None]: ...


_Others: TypeAlias = "SQLAlchemyConnection | DjangoConnection | Psycopg2Connection"
Joinable: TypeAlias = "psycopg.Connection[Any] | psycopg.Cursor[Any] | _Others"
"""The types that `Client` accepts as `conn=`. A call never commits or rolls back."""
_AsyncPsycopg: TypeAlias = "psycopg.AsyncConnection[Any] | psycopg.AsyncCursor[Any]"
AsyncJoinable: TypeAlias = "_AsyncPsycopg | AsyncSQLAlchemyConnection | AsyncpgConnection"
"""The types that `AsyncClient` accepts as `conn=`. A call never commits or rolls back."""
Current: TypeAlias = "Callable[[], Joinable | AsyncJoinable | Relay | None]"
"""Returns the default connection of a call, or None for one of the client's own."""

USE_ASYNC_FORM = (
    "Await the async form of the call: the method with the prefix async_, such as async_enqueue,"
    " or the same method of an AsyncClient."
)
_FOR_ASYNC_CONN = f". {USE_ASYNC_FORM} In a task, use async_current_job() instead of current_job()."
_FOR_SYNC_CONN = (
    ". This connection is synchronous. Use the form without async_ and await, such as enqueue or"
    " current_job(), or the same method of a Client."
)


class Relay(ABC):
    """A transaction that both kinds of client can join. The test helpers provide it."""

    @abstractmethod
    def fetch(self, text: str, values: Texts) -> Sequence[Any]:
        """Run a query and return its rows."""

    @abstractmethod
    async def async_fetch(self, text: str, values: Texts) -> Sequence[Any]:
        """The asyncio version of `fetch`."""


@dataclass(frozen=True)
class _Bridged:
    """A synchronous connection that is the default connection of an async call."""

    conn: Any

    async def fetch(self, text: str, values: Texts) -> Sequence[Any]:
        if not _is_django(self.conn):
            # This blocks the event loop, as the application's own use of the connection does.
            return self._fetch(text, values)
        from asgiref.sync import sync_to_async

        # Django keeps the connection of a request in the thread that runs its ORM calls.
        return await sync_to_async(self._fetch)(text, values)

    def _fetch(self, text: str, values: Texts) -> Sequence[Any]:
        target = joined(self.conn)
        if isinstance(target, psycopg.Connection):
            cursor = psycopg.Cursor(target, row_factory=tuple_row)
            return _drivers.through_cursor(lambda: cursor)(text, values)
        return target(text, values)


def default_of(current: Current) -> Any:
    """Return the default connection for a synchronous call, or None."""
    if is_async_conn(conn := current()):
        raise TypeError(
            f"the default connection is a {_type_name(conn)}, which only an async call can use,"
            " such as async_enqueue"
        )
    return conn


def async_default_of(current: Current) -> Any:
    """Return the default connection for an async call, or None."""
    conn = current()
    return (
        conn if conn is None or isinstance(conn, Relay) or is_async_conn(conn) else _Bridged(conn)
    )


def is_async_conn(conn: object) -> bool:
    native = isinstance(conn, psycopg.AsyncConnection | psycopg.AsyncCursor)
    return native or bool(_from_async_sqlalchemy(conn) or _from_asyncpg(conn))


def _is_sync(conn: object) -> bool:
    native = isinstance(conn, psycopg.Connection | psycopg.Cursor)
    return native or bool(_from_sqlalchemy(conn) or _is_django(conn) or _from_psycopg2(conn))


def joined(conn: Joinable) -> psycopg.Connection[Any] | Fetch:
    """Return the psycopg connection of `conn`, or a fetch function for another library."""
    if isinstance(conn, psycopg.Connection):
        return conn
    if isinstance(conn, psycopg.Cursor):
        return conn.connection
    if isinstance(conn, Relay):
        return conn.fetch
    fetch = _from_sqlalchemy(conn) or _from_django(conn) or _from_psycopg2(conn)
    if fetch is None:
        advice = _FOR_ASYNC_CONN if is_async_conn(conn) else ""
        raise TypeError(
            "conn must be a psycopg Connection or Cursor, a SQLAlchemy Connection or Session,"
            f" or a Django or psycopg2 connection, not {_type_name(conn)}{advice}"
        )
    return fetch


def async_joined(conn: AsyncJoinable) -> psycopg.AsyncConnection[Any] | AsyncFetch:
    """Return the psycopg connection of `conn`, or a fetch function for another library."""
    if isinstance(conn, psycopg.AsyncConnection):
        return conn
    if isinstance(conn, psycopg.AsyncCursor):
        return conn.connection
    if isinstance(conn, Relay):
        return conn.async_fetch
    if isinstance(conn, _Bridged):
        return conn.fetch
    fetch = _from_async_sqlalchemy(conn) or _from_asyncpg(conn)
    if fetch is None:
        advice = _FOR_SYNC_CONN if _is_sync(conn) else ""
        raise TypeError(
            "conn must be a psycopg AsyncConnection or AsyncCursor, a SQLAlchemy AsyncConnection"
            f" or AsyncSession, or an asyncpg connection, not {_type_name(conn)}{advice}"
        )
    return fetch


# A library that is not yet imported cannot have created the connection, so these functions skip it.


def sqlalchemy_session(conn: Any) -> Any:
    """Return the synchronous Session behind `conn`, or None if that is a connection."""
    if isinstance(conn, _Bridged):
        conn = conn.conn
    # Reading an attribute of Django's proxy would create a connection object for this context.
    return None if _is_django(conn) or not _drivers.is_session(conn) else sync_session(conn)


def transaction_owner(conn: Any) -> Any:
    """Return the session or connection for which a cursor or a proxy stands in this context."""
    if isinstance(conn, _Bridged):
        conn = conn.conn
    if isinstance(conn, psycopg.Cursor | psycopg.AsyncCursor):
        return conn.connection
    if _is_django(conn):
        from django.db import connection, connections

        return connections[conn.alias] if conn is connection else conn
    return conn() if hasattr(conn, "session_factory") else conn


def sqlalchemy_connection(owner: Any) -> Any:
    """Return the synchronous Connection of a transaction, or None without SQLAlchemy."""
    if (session := sqlalchemy_session(owner)) is not None:
        return connection_of(session)
    return getattr(owner, "sync_connection", owner if _from_sqlalchemy(owner) else None)


def is_open(owner: Any) -> bool:
    """Return whether a session or connection has a transaction, without beginning one."""
    with suppress(Exception):  # it is closed, has returned to its pool, or is no connection
        if method := getattr(owner, "in_transaction", getattr(owner, "is_in_transaction", None)):
            return bool(method())
        status = (owner.connection if _is_django(owner) else owner).info.transaction_status
        return status not in (TransactionStatus.IDLE, TransactionStatus.UNKNOWN)
    return False


def has_unflushed(conn: Any) -> bool:
    """Return whether `conn` is a session with changes that it has not sent."""
    if (session := sqlalchemy_session(conn)) is None:
        return False
    return bool(session.new or session.deleted or any(map(session.is_modified, session.dirty)))


async def first_value(owner: Any, text: str) -> Any:
    """Run a query on a connection of any kind. With a synchronous one, this does not suspend."""
    if not is_async_conn(owner):
        return _Bridged(owner)._fetch(text, {})[0][0]
    if isinstance(target := async_joined(owner), psycopg.AsyncConnection):
        cursor = await psycopg.AsyncCursor(target, row_factory=tuple_row).execute(text.encode())
        return (await cursor.fetchall())[0][0]
    return (await target(text, {}))[0][0]


def _from_sqlalchemy(conn: object) -> Fetch | None:
    if "sqlalchemy" in sys.modules:
        from sqlalchemy import Connection as SAConnection
        from sqlalchemy.orm import Session, scoped_session

        if isinstance(conn, SAConnection | Session | scoped_session):
            return _drivers.through_sqlalchemy(conn)
    return None


def _from_async_sqlalchemy(conn: object) -> AsyncFetch | None:
    if "sqlalchemy.ext.asyncio" in sys.modules:
        from sqlalchemy.ext.asyncio import AsyncConnection as SAAsyncConnection
        from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session

        if isinstance(conn, SAAsyncConnection | AsyncSession | async_scoped_session):
            return _drivers.through_async_sqlalchemy(conn)
    return None


def _is_django(conn: object) -> bool:
    if "django.db" not in sys.modules:
        return False
    from django.db.backends.base.base import BaseDatabaseWrapper
    from django.utils.connection import ConnectionProxy

    return isinstance(conn, BaseDatabaseWrapper | ConnectionProxy)


def _from_django(conn: Any) -> Fetch | None:
    if not _is_django(conn):
        return None
    # Django also uses ConnectionProxy for caches, which have no vendor.
    if (vendor := getattr(conn, "vendor", "no database")) != "postgresql":
        raise TypeError(f"conn must be connected to PostgreSQL, not {vendor}")
    return _drivers.through_cursor(lambda: _django_cursor(conn))


def _django_cursor(conn: Any) -> Any:
    from django.core.exceptions import SynchronousOnlyOperation

    try:
        return conn.cursor()
    except SynchronousOnlyOperation as error:
        error.add_note(f"hint: {USE_ASYNC_FORM} A Django task has aenqueue and aget_result.")
        raise


def _from_psycopg2(conn: object) -> Fetch | None:
    if "psycopg2" in sys.modules:
        from psycopg2.extensions import connection, cursor

        if isinstance(conn, connection) and not conn.async_:
            # Override the connection's cursor factory, which might return rows as dicts.
            return _drivers.through_cursor(lambda: conn.cursor(cursor_factory=cursor))
    return None


def _from_asyncpg(conn: object) -> AsyncFetch | None:
    if "asyncpg" in sys.modules:
        from asyncpg import Connection

        # This also matches the proxy that a pool returns.
        if isinstance(conn, Connection):
            return _drivers.through_asyncpg(conn)
    return None


def _type_name(conn: object) -> str:
    return f"{type(conn).__module__}.{type(conn).__qualname__}"
