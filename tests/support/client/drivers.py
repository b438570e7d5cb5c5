"""One synchronous interface to the connections of every library that `conn=` supports."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any

import asyncpg
import django.db
import django.db.utils
import psycopg
import psycopg2
import sqlalchemy as sa
from django.conf import settings
from django.db import transaction
from psycopg.conninfo import conninfo_to_dict
from sqlalchemy.exc import DBAPIError
from sqlalchemy.ext.asyncio import (
    AsyncSession,
    async_scoped_session,
    async_sessionmaker,
    create_async_engine,
)
from sqlalchemy.orm import Session, scoped_session, sessionmaker

from pgq_sql import AsyncClient, Client

SPECIAL = "ä ' \" \\ \\' % %% %s %(queue)s :queue ::text $1 {,} NULL \n é😀"
"""Text with the quotes, escapes and placeholders of every driver."""


def identity(value):
    return value


@dataclass
class Application:
    """An application's connection with an open transaction, and a client to call through it."""

    client: Any
    conn: Any
    sql: Callable[[str], Any]
    commit: Callable[[], Any]
    rollback: Callable[[], Any]
    savepoint: Callable[[], Callable[[], Any]]
    """Creates a savepoint and returns a function that rolls back to it."""
    error: type[Exception]
    """The library's exception class for database errors."""
    wait: Callable[[Any], Any] = identity

    def call(self, method, *arguments, **options):
        """Call the client's method in the transaction."""
        result = getattr(self.client, method)(*arguments, conn=self.conn, **options)
        if isinstance(result, AsyncIterator):
            return list(iter(lambda: self.wait(anext(result, None)), None))
        return list(result) if isinstance(result, Iterator) else self.wait(result)


def url(database, driver):
    """The database's URL for SQLAlchemy."""
    if driver == "pg8000":
        parts = conninfo_to_dict(database)
        if str(parts["host"]).startswith("/"):
            socket = f"?unix_sock={parts['host']}/.s.PGSQL.{parts['port']}"
            database = database.partition("?")[0] + socket
    return database.replace("postgresql://", f"postgresql+{driver}://", 1)


@contextmanager
def open_psycopg(database, **options):
    with psycopg.connect(database) as conn, Client(database, **options) as client:

        def savepoint():
            conn.execute("savepoint here")
            return lambda: conn.execute("rollback to here")

        yield Application(
            client,
            conn,
            lambda text: conn.execute(text.encode()),
            conn.commit,
            conn.rollback,
            savepoint,
            psycopg.Error,
        )


@contextmanager
def open_sqlalchemy(kind, driver, database, **options):
    engine = sa.create_engine(url(database, driver))
    factories = {
        "connection": engine.connect,
        "session": lambda: Session(engine),
        "scoped_session": lambda: scoped_session(sessionmaker(engine)),
    }
    conn = factories[kind]()
    with Client(database, **options) as client:
        try:
            yield Application(
                client,
                conn,
                lambda text: conn.execute(sa.text(text)),
                conn.commit,
                conn.rollback,
                lambda: conn.begin_nested().rollback,
                DBAPIError,
            )
        finally:
            conn.close()
            engine.dispose()


@contextmanager
def open_async_sqlalchemy(kind, driver, database, **options):
    with event_loop() as wait:
        engine = create_async_engine(url(database, driver))
        factories = {
            "connection": lambda: wait(engine.connect()),
            "session": lambda: AsyncSession(engine),
            "scoped_session": lambda: async_scoped_session(
                async_sessionmaker(engine), scopefunc=lambda: None
            ),
        }
        conn, client = factories[kind](), AsyncClient(database, **options)

        def savepoint():
            started = wait(conn.begin_nested())
            return lambda: wait(started.rollback())

        try:
            yield Application(
                client,
                conn,
                lambda text: wait(conn.execute(sa.text(text))),
                lambda: wait(conn.commit()),
                lambda: wait(conn.rollback()),
                savepoint,
                DBAPIError,
                wait,
            )
        finally:
            wait(conn.close())
            wait(engine.dispose())
            wait(client.close())


@contextmanager
def open_asyncpg(pooled, database, **options):
    with event_loop() as wait:
        client = AsyncClient(database, **options)
        pool = wait(asyncpg.create_pool(database, min_size=0, max_size=1)) if pooled else None
        conn = wait(pool.acquire() if pooled else asyncpg.connect(database))

        def begin():
            started = conn.transaction()
            wait(started.start())
            return started

        def savepoint():
            started = begin()
            return lambda: wait(started.rollback())

        outer = begin()
        try:
            yield Application(
                client,
                conn,
                lambda text: wait(conn.execute(text)),
                lambda: wait(outer.commit()),
                lambda: wait(outer.rollback()),
                savepoint,
                asyncpg.PostgresError,
                wait,
            )
        finally:
            wait(pool.release(conn) if pooled else conn.close())
            if pooled:
                wait(pool.close())
            wait(client.close())


@contextmanager
def open_psycopg2(database, **options):
    conn = psycopg2.connect(database)

    def sql(text):
        with conn.cursor() as cursor:
            cursor.execute(text)

    def savepoint():
        sql("savepoint here")
        return lambda: sql("rollback to here")

    with Client(database, **options) as client:
        try:
            yield Application(
                client, conn, sql, conn.commit, conn.rollback, savepoint, psycopg2.Error
            )
        finally:
            conn.close()


@contextmanager
def open_django(proxy, database, **options):
    with django_on(database) as conn, Client(database, **options) as client:
        conn.set_autocommit(False)

        def sql(text):
            with conn.cursor() as cursor:
                cursor.execute(text)

        yield Application(
            client,
            django.db.connection if proxy else conn,
            sql,
            conn.commit,
            conn.rollback,
            lambda: partial(transaction.savepoint_rollback, transaction.savepoint()),
            django.db.utils.Error,
        )


@contextmanager
def django_on(database):
    """Configure Django's default connection for the database, and yield it."""
    if not settings.configured:
        settings.configure(USE_TZ=True, TIME_ZONE="Asia/Kathmandu", LOGGING_CONFIG=None)
        django.setup()
    parts = conninfo_to_dict(database)
    django.db.connections.settings = django.db.connections.configure_settings(
        {
            "default": {
                "ENGINE": "django.db.backends.postgresql",
                "NAME": parts["dbname"],
                "HOST": parts["host"],
                "PORT": parts["port"],
                "USER": parts["user"],
                "PASSWORD": parts.get("password", ""),
            }
        }
    )
    conn = django.db.connections["default"]
    try:
        yield conn
    finally:
        conn.close()
        del django.db.connections["default"]


@contextmanager
def event_loop():
    """Yield a function that runs awaitables to completion in one event loop."""

    async def resolve(awaitable):
        return await awaitable

    with asyncio.Runner() as runner:
        yield lambda awaitable: runner.run(resolve(awaitable))


KINDS = {
    "sqlalchemy connection, psycopg2": partial(open_sqlalchemy, "connection", "psycopg2"),
    "sqlalchemy connection, psycopg": partial(open_sqlalchemy, "connection", "psycopg"),
    "sqlalchemy connection, pg8000": partial(open_sqlalchemy, "connection", "pg8000"),
    "sqlalchemy session, psycopg2": partial(open_sqlalchemy, "session", "psycopg2"),
    "sqlalchemy scoped session, psycopg2": partial(open_sqlalchemy, "scoped_session", "psycopg2"),
    "sqlalchemy async connection, asyncpg": partial(open_async_sqlalchemy, "connection", "asyncpg"),
    "sqlalchemy async connection, psycopg": partial(open_async_sqlalchemy, "connection", "psycopg"),
    "sqlalchemy async session, asyncpg": partial(open_async_sqlalchemy, "session", "asyncpg"),
    "sqlalchemy async scoped session, asyncpg": partial(
        open_async_sqlalchemy, "scoped_session", "asyncpg"
    ),
    "asyncpg": partial(open_asyncpg, False),
    "asyncpg pool": partial(open_asyncpg, True),
    "psycopg2": open_psycopg2,
    "django": partial(open_django, False),
    "django proxy": partial(open_django, True),
}
DRIVERS = {
    name: KINDS[name]
    for name in (
        "sqlalchemy connection, psycopg2",
        "sqlalchemy connection, psycopg",
        "sqlalchemy connection, pg8000",
        "sqlalchemy async connection, asyncpg",
        "asyncpg",
        "psycopg2",
        "django",
    )
}
"""The subset of KINDS that differ in how they send statements and read results."""
