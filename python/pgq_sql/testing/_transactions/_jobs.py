"""Makes `job.transaction()` a savepoint in the test's transaction."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from typing import Any, TypeVar

import psycopg

from ..._db._proactor import AsyncPortableConnection
from ...client import AsyncClient, Client
from ...client._internal import database_of, joining
from ...errors import InvalidState
from ._base import Transaction

C = TypeVar("C", bound=Client | AsyncClient)


def for_jobs(transaction: Transaction, client: C) -> C:
    """Return a copy of the client that lends the test's server session to job transactions."""
    copy: Any = joining(client, transaction.current)
    source: Any = (_Source if isinstance(client, Client) else _AsyncSource)(transaction)
    database_of(copy).source = source
    found: C = copy
    return found


class _Connection(psycopg.Connection[Any]):
    def __del__(self, *_: object) -> None:
        """Do not warn that the session is open, because it belongs to the test."""


class _AsyncConnection(AsyncPortableConnection):
    def __del__(self, *_: object) -> None:
        """See `_Connection`."""


def _second_connection(transaction: Transaction, kind: type[Any]) -> Any:
    """Return another connection object for the test's session.

    It is of the kind that the handler expects, and lacks the adapters and the cursor factory that
    the test's library has set, as a worker's connection does.
    """
    driver = transaction.driver_connection()
    if not isinstance(driver, psycopg.Connection | psycopg.AsyncConnection):
        name = type(driver).__module__.partition(".")[0]
        raise InvalidState(
            f"job.transaction() cannot run in a test's transaction that uses {name}",
            hint="Connect the test with psycopg 3, or commit and call drain without conn=.",
        )
    pgconn = driver.pgconn
    handlers = pgconn.notice_handler, pgconn.notify_handler
    conn = kind(pgconn)
    pgconn.notice_handler, pgconn.notify_handler = handlers
    conn.prepare_threshold = None  # both objects would choose the same names
    return conn


class _Source:
    def __init__(self, transaction: Transaction) -> None:
        self._transaction = transaction

    @contextmanager
    def connection(self) -> Iterator[Any]:
        yield _second_connection(self._transaction, _Connection)


class _AsyncSource:
    def __init__(self, transaction: Transaction) -> None:
        self._transaction = transaction

    @asynccontextmanager
    async def connection(self) -> AsyncIterator[Any]:
        yield _second_connection(self._transaction, _AsyncConnection)
