"""What the other packages of pgq_sql use of a client besides its public methods.

This module is not public. Its `Database` runs statements, lends connections and makes copies with
other connections or another codec.
"""

# ruff: noqa: F401

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar, overload

from .._db._caller_transaction import Current
from . import AsyncClient, Client
from ._async.database import Database as AsyncDatabase
from ._async.isolation import keeps_snapshot as async_keeps_snapshot
from ._loop_connector import LoopConnector, running_loop
from ._sync.batch_search import change_batch
from ._sync.connector import Guard
from ._sync.database import Database, Row
from ._sync.isolation import keeps_snapshot, read_committed
from ._waiting import current_hook, default_wait_hooks, wait_hook

C = TypeVar("C", bound=Client | AsyncClient)


@overload
def database_of(client: Client) -> Database: ...
@overload
def database_of(client: AsyncClient) -> AsyncDatabase: ...
def database_of(client: Client | AsyncClient) -> Database | AsyncDatabase:
    """Return the object that runs the client's statements."""
    return client._database


def with_database(client: C, database: Database | AsyncDatabase) -> C:
    """Return a copy of the client that calls through a copy of its database."""
    origin: Any = client
    clone: C = origin._with(database)
    return clone


def joining(client: C, current: Current | None) -> C:
    """Return a copy of the client whose calls without `conn` run on `current()`.

    If `current` is None or returns None, they use the client's own connections. An async client
    also accepts a synchronous connection. The copies for workers and handlers have no `current`.
    """
    return with_database(client, client._database.joining(current))


def autocommitting(client: C) -> C:
    """Return a copy of the client whose calls commit at once, except in Django's TestCase."""
    return joining(client, getattr(client, "_autocommit_connection", None))


@contextmanager
def running_on(client: Client | AsyncClient, current: Current) -> Iterator[None]:
    """Like `joining`, but change the client itself, in every thread, until the block ends."""
    database = client._database
    previous, database.current = database.current, current
    try:
        yield
    finally:
        database.current = previous


@contextmanager
def redirected(client: Client | AsyncClient, database: Any) -> Iterator[None]:
    """Give the client the connections and schema of `database`, in every thread, in the block."""
    # Django's clients have properties of these names, which look here first.
    state, copy = vars(client), database.in_place_of(client._database)
    previous: dict[str, Any]
    previous = {name: state[name] for name in ("schema", "_database") if name in state}
    state.update(schema=copy.schema, _database=copy)
    try:
        yield
    finally:
        state.update(previous)
        for name in {"schema", "_database"} - previous.keys():
            state.pop(name, None)
        copy._mark_closed()  # closes the clients that were derived from it


def for_handlers(client: C, limit: int, label: str | None = None) -> C:
    """Return a copy of the client with up to `limit` connections for job transactions."""
    return with_database(client, client._database.for_handlers(limit, label))


def for_worker(
    client: Client, limit: int, label: str, guard: Guard, aborted: Callable[[], bool]
) -> Client:
    """Return a copy of the client with up to `limit` connections for a worker's own calls."""
    return client._with(client._database.for_worker(limit, label, guard, aborted))


def blocking_client(client: AsyncClient) -> Client:
    """Return a sync client with the same settings and its own connections.

    The callbacks of a pool run in the event loop that calls this function.
    """
    origin = client._database
    pool = origin.connector.pool
    target = origin.target if pool is None else ""
    blocking = Client(target, schema=client.schema, dumps=origin.dumps, loads=origin.loads)
    blocking._time_zone = client._time_zone
    if pool is None:
        return blocking
    connector = LoopConnector(async_pool=pool, loop=running_loop())
    return blocking._with(blocking._database.through(connector))


def time_zone_of(client: Client | AsyncClient) -> str | None:
    """Return the time zone of the client's cron schedules that name none."""
    return client._time_zone


def set_time_zone(client: Client | AsyncClient, name: str | None) -> None:
    """Set the time zone of the client's cron schedules that name none."""
    client._time_zone = name
