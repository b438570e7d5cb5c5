"""Says what to pass instead of an object that was rejected as a connection or as its address."""

from __future__ import annotations

import sys
from collections.abc import AsyncGenerator, Coroutine, Generator
from contextlib import AbstractAsyncContextManager, AbstractContextManager

_ENGINES = ("sqlalchemy.Engine", "sqlalchemy.ext.asyncio.AsyncEngine")

_CONNECTIONS = (
    *("psycopg.Connection", "psycopg.AsyncConnection", "psycopg.Cursor", "psycopg.AsyncCursor"),
    *("psycopg2.extensions.connection", "psycopg2.extensions.cursor", "asyncpg.Connection"),
    *("sqlalchemy.Connection", "sqlalchemy.orm.Session", "sqlalchemy.orm.scoped_session"),
    "sqlalchemy.ext.asyncio.AsyncConnection",
    "sqlalchemy.ext.asyncio.AsyncSession",
    "sqlalchemy.ext.asyncio.async_scoped_session",
    "django.db.backends.base.base.BaseDatabaseWrapper",
    "django.utils.connection.ConnectionProxy",
)

_FOR_CONN = {
    _ENGINES: (
        "An engine has no transaction. Pass a session, or the connection of an engine.begin() block"
    ),
    ("sqlalchemy.orm.sessionmaker", "sqlalchemy.ext.asyncio.async_sessionmaker"): (
        "This is a session factory. Pass the open session that you will commit"
    ),
    ("sqlalchemy.orm.SessionTransaction", "sqlalchemy.ext.asyncio.AsyncSessionTransaction"): (
        "Pass the session itself, not the result of its begin()"
    ),
    ("psycopg_pool.ConnectionPool", "psycopg_pool.AsyncConnectionPool", "asyncpg.Pool"): (
        "A pool has no transaction. Pass one of its connections"
    ),
    ("fastapi.params.Depends",): (
        "FastAPI resolves Depends only in the parameters of an endpoint or a dependency."
        " Pass the session that the endpoint receives"
    ),
}


def derives_from(kind: object, *paths: str) -> bool:
    """Return whether `kind` is one of the named classes or a subclass. This imports no library."""
    parts = (path.rpartition(".") for path in paths)
    classes = (getattr(sys.modules.get(module), name, None) for module, _, name in parts)
    return isinstance(kind, type) and any(one in kind.__mro__ for one in classes)


def is_connection(given: object) -> bool:
    """Return whether an object is a connection, cursor or session of a supported library."""
    return derives_from(type(given), *_CONNECTIONS)


def conn_advice(conn: object) -> str:
    """Return the end of the message for a `conn` that no client accepts, or an empty string."""
    for paths, advice in _FOR_CONN.items():
        if derives_from(type(conn), *paths):
            return f". {advice}."
    if isinstance(conn, Generator | AsyncGenerator):
        return (
            ". Pass the session that the generator yields. In FastAPI, receive it with Depends,"
            " and write task.using(conn=session)."
        )
    if isinstance(conn, Coroutine):
        return ". Await it first. The function in Tasks(conn=...) must not be async."
    if callable(conn) and not isinstance(
        conn, AbstractContextManager | AbstractAsyncContextManager
    ):
        return ". Pass the open session or connection. Only Tasks(conn=...) takes a function."
    return ""


def conninfo_advice(conninfo: object) -> str:
    """Return the end of the message for a rejected `conninfo`, or an empty string."""
    if derives_from(type(conninfo), *_ENGINES, "sqlalchemy.URL"):
        # SQLAlchemy renders a space as itself or as +, and libpq reads neither as a space.
        # Of a repeated option, libpq reads only the last value.
        return (
            ". Pass engine.url.render_as_string(hide_password=False). If the password or an option"
            " contains a space, pass psycopg.conninfo.make_conninfo(**engine.url.query,"
            ' **engine.url.translate_connect_args(username="user", database="dbname")).'
            " First rewrite any ?host=a:5432&host=b:5433 as ?host=a,b&port=5432,5433."
        )
    if is_connection(conninfo):
        return ". Pass a connection or session to each call, as in enqueue(..., conn=connection)."
    return ""
