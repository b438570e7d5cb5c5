"""A test's transaction on a connection of psycopg, psycopg2 or asyncpg."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from itertools import count
from typing import Any, TypeVar

import psycopg
from psycopg.rows import tuple_row

from ..._db._caller_transaction import Relay, async_joined, joined
from ..._db._records import Texts
from ...client._internal import running_loop

T = TypeVar("T")

EndHandler = Callable[[bool], None]
"""Ends a handler's savepoint. The argument is true if the handler raised an exception."""

_savepoint_numbers = count()


class Transaction(Relay):
    """The transaction of a synchronous connection. A coroutine calls its methods through `run`."""

    is_django = False

    def __init__(self, conn: Any) -> None:
        self.conn = conn
        self._handler_savepoints: list[str] = []
        """The savepoint of each running handler, from the outermost one."""

    def current(self) -> Transaction:
        """Return this object. The method serves as a client's default connection."""
        return self

    async def run(self, function: Callable[[], T]) -> T:
        """Call a synchronous function that uses the transaction."""
        return function()

    def driver_connection(self) -> object:
        """Return the connection of the database driver."""
        return self.conn

    def fetch(self, text: str, values: Texts) -> Sequence[Any]:
        target = joined(self.conn)
        if isinstance(target, psycopg.Connection):
            return psycopg.Cursor(target, row_factory=tuple_row).execute(text, values).fetchall()
        return target(text, values)

    async def async_fetch(self, text: str, values: Texts) -> Sequence[Any]:
        return await self.run(partial(self.fetch, text, values))

    def execute(self, statement: str) -> None:
        """Run a statement that returns no rows."""
        with self.conn.cursor() as cursor:
            cursor.execute(statement)

    def borrow(self) -> Callable[[], None]:
        """Begin an eager drain. Return a function that gives the transaction back to the caller."""
        return lambda: None

    def begin_handler(self) -> EndHandler:
        """Set a savepoint, to which the transaction returns if a statement of the handler fails."""
        self._savepoint()

        def end(_raised: bool) -> None:
            self._release(self._handler_savepoints.pop(), self._has_failed())

        return end

    def keep_writes(self) -> None:
        """Exempt the writes so far from the rollback of a failed handler, as a commit would."""
        # A savepoint hides an earlier one of the same name.
        for name in self._handler_savepoints[-1:]:
            self.execute(f"savepoint {name}")

    def begin_step(self) -> Callable[[], None]:
        """Set a savepoint. Return a function that returns to it if a statement has failed."""
        name = f"pgq_step_{next(_savepoint_numbers)}"
        self.execute(f"savepoint {name}")
        return lambda: self._roll_back_to(name) if self._has_failed() else None

    def _savepoint(self) -> None:
        name = f"pgq_handler_{next(_savepoint_numbers)}"
        self.execute(f"savepoint {name}_outer")
        self.execute(f"savepoint {name}")
        self._handler_savepoints.append(name)

    def _release(self, name: str, failed: bool) -> None:
        if failed:
            self._roll_back_to(name)
        self.execute(f"release savepoint {name}_outer")

    def _roll_back_to(self, name: str) -> None:
        self.execute(f"rollback to savepoint {name}")

    def _has_failed(self) -> bool:
        try:
            self.execute("select")
        except Exception:  # each library has its own classes
            return True
        return False


class AsyncTransaction(Transaction):
    """The transaction of an async connection. Its methods wait for the connection's event loop."""

    def __init__(self, conn: Any) -> None:
        super().__init__(conn)
        self._loop = asyncio.get_running_loop()
        self._lock = asyncio.Lock()

    async def run(self, function: Callable[[], T]) -> T:
        return await asyncio.to_thread(function)

    def fetch(self, text: str, values: Texts) -> Sequence[Any]:
        target = async_joined(self.conn)

        async def fetch() -> Sequence[Any]:
            if not isinstance(target, psycopg.AsyncConnection):
                return await target(text, values)
            cursor = psycopg.AsyncCursor(target, row_factory=tuple_row)
            return await (await cursor.execute(text, values)).fetchall()

        return self._in_loop(fetch)

    def execute(self, statement: str) -> None:
        self._in_loop(partial(self.conn.execute, statement))

    def _in_loop(self, function: Callable[[], Awaitable[T]]) -> T:
        if running_loop() is self._loop:
            raise TypeError(
                "a synchronous call cannot use the test's async connection from its event loop;"
                " await the asyncio version of the call"
            )

        async def alone() -> T:
            async with self._lock:
                return await function()

        return asyncio.run_coroutine_threadsafe(alone(), self._loop).result()


async def run_in(transaction: Transaction | None, function: Callable[[], T]) -> T:
    """Call a synchronous function that uses the transaction, if there is one."""
    return function() if transaction is None else await transaction.run(function)
