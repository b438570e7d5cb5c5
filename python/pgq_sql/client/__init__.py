"""The sync and async clients. Each public SQL function has a method of the same name."""

from __future__ import annotations

from . import _async, _sync


class Client(_sync.Methods):
    """Calls the queue's functions in PostgreSQL.

    `conninfo` is a connection string or a `psycopg_pool.ConnectionPool`. If it is None, the client
    uses PGQ_DSN or libpq's environment variables. The client connects on the first call and is
    thread-safe. If PGQ_DSN is not set yet, the client reads it again until it first connects.

    Unless the string sets them, connections get `connect_timeout=10` (or PGCONNECT_TIMEOUT),
    `keepalives_idle=15`, `keepalives_interval=5`, `keepalives_count=3` and
    `tcp_user_timeout=15000`. A pool's connections do not, and migrations get only the first.

    If a session becomes read-only or, with libpq 17, loses a prepared statement, the client
    replaces it and repeats the call once. It does not do so with `conn=`, for a router's shard, or
    after `import_jobs` has begun. After a switchover, one more read can come from the old primary.

    Each call runs in its own transaction. To run it in yours, pass `conn=`: a psycopg Connection or
    Cursor, a SQLAlchemy Connection or Session with any driver, or a Django or psycopg2 connection.
    The client never commits that transaction. An option that is None uses the queue's default.
    If `conn` is connected to a router, the call raises `InvalidState`.

    JSON values are returned unchanged, except that jsonb normalizes numbers (1e23 becomes an int).
    NaN, NUL, lone surrogates, tuples and non-string keys raise `InvalidJson`. Pass `dumps` and
    `loads` to use a faster codec or to support more types.

    Queue errors are raised as subclasses of `PgqError`. Other database errors are raised by
    psycopg, or by the library that `conn=` belongs to.
    """


class AsyncClient(_async.Methods):
    """The asyncio version of `Client`, with the same methods and results.

    A pool must be a `psycopg_pool.AsyncConnectionPool`. `conn=` accepts a psycopg AsyncConnection
    or AsyncCursor, a SQLAlchemy AsyncConnection or AsyncSession with any driver, or an asyncpg
    connection. A client without a pool can be used in several event loops, with up to eight
    connections in each.
    """
