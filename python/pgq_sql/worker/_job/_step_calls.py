"""The database calls of steps and waits, for sync and async jobs.

They are written once, as coroutines. With a synchronous client they never suspend, so
`run_blocking` completes them without an event loop.
"""

from __future__ import annotations

import asyncio
import inspect
import math
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Any, TypeVar

import psycopg

from ..._db._sessions import REFUSALS
from ...client import Client
from ...client._internal import Row, async_read_committed, database_of, read_committed
from .._runtime._outage import UNREACHABLE, jittered
from .._runtime._timings import TIMINGS
from ._held_job import HeldJob, StepState
from ._progress import sending_text
from ._transaction import WorkerContext, lease_lost, outside_call_timeout

T = TypeVar("T")

GIVE_UP_AFTER = 60.0
"""Seconds for which a call is repeated while its connection fails and the lease lasts."""
LOOP_ITERATIONS = 10
"""Enough for several levels of `gather` or `TaskGroup`, each of which takes two."""

_TRANSACTION_ID = "select id::text from pg_catalog.pg_current_xact_id() id"
# In a drain, the handler shares the test's transaction, which cannot block it.
_IN_PROGRESS = """\
select pg_catalog.pg_xact_status(id::xid8) = 'in progress'
  and id::xid8 is distinct from pg_catalog.pg_current_xact_id_if_assigned()
from pg_catalog.string_to_table(%(ids)s::text, ' ') id"""


def run_blocking(coroutine: Coroutine[Any, Any, T]) -> T:
    """Return the result of a coroutine that does not suspend."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        return stop.value  # type: ignore[no-any-return]
    raise AssertionError("a synchronous job's coroutine was suspended")


async def resolved(value: Any) -> Any:
    """Return the value, after awaiting it if it is awaitable."""
    return await value if inspect.isawaitable(value) else value


class StepCalls:
    """The calls of one job through one client. JSON is passed and returned as text."""

    def __init__(self, job: HeldJob, context: WorkerContext[Any], state: StepState) -> None:
        self._job, self._call_timeout, self._state = job, context.call_timeout, state
        self.blocking = isinstance(context.client, Client)
        if context.client not in state.databases:
            state.databases[context.client] = database_of(sending_text(context.client))
        self._database = state.databases[context.client]

    async def pause(self, seconds: float) -> None:
        """Sleep without blocking the event loop of an async job."""
        if self.blocking:
            self._job.lost.wait(seconds)
        else:
            await asyncio.sleep(seconds)

    async def let_tasks_run(self) -> None:
        """Let the handler's tasks that are ready start, or pass an exception to their parents."""
        for _ in range(0 if self.blocking else LOOP_ITERATIONS):
            await asyncio.sleep(0)

    async def call(self, conn: object, function: str, **arguments: object) -> list[Row]:
        """Call a function once, in the transaction of `conn` or else in its own."""
        return await self._run(conn, lambda on: self._database.call(on, function, arguments))

    async def transaction_id(self, conn: object) -> str:
        """Return the id of the transaction in which `conn` runs a statement."""
        ((found,),) = await resolved(self._database.select(conn, _TRANSACTION_ID, {}))
        return str(found)

    async def any_in_progress(self, transaction_ids: set[str]) -> bool:
        """Return whether another session still has one of these transactions open."""
        ids = " ".join(transaction_ids)
        rows = await self._run(
            None, lambda on: self._database.select(on, _IN_PROGRESS, {"ids": ids})
        )
        return (True,) in rows

    async def retrying(self, attempt: Callable[[bool], Awaitable[T]]) -> T:
        """Repeat `attempt` after a connection failure. Its argument is true for a repetition."""
        backoff, give_up_at = TIMINGS.first_backoff, math.inf
        while True:
            try:
                return await attempt(give_up_at != math.inf)
            except _Disconnected as failure:
                error = failure.error
            give_up_at = min(give_up_at, time.monotonic() + GIVE_UP_AFTER)
            if time.monotonic() >= give_up_at:
                raise error
            await self.pause(jittered(backoff))
            backoff = min(2 * backoff, TIMINGS.max_backoff)
            if self._job.lost:
                raise lease_lost(self._job, "The database was unavailable.") from error

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[tuple[Any, Any]]:
        """Open a transaction. Yield its connection and a context for the application's code."""
        async with self._borrow() as (conn, call), AsyncExitStack() as stack:
            self._state.abortable.add(call.abortable)
            stack.callback(self._state.abortable.discard, call.abortable)
            # A concurrent timeout is either seen here or finds the connection to abort.
            if self._job.lost:
                raise lease_lost(self._job, "job.lost was set before the transaction began.")
            await self._enter(stack, conn.transaction())
            if setup := self._job._transaction.setup:
                await resolved(conn.execute(setup))
            yield conn, outside_call_timeout(call, conn)

    async def _run(self, conn: object, send: Callable[[object], Any]) -> list[Row]:
        if conn is not None or self._database.current is not None:
            return list(await resolved(send(conn)))
        async with self._borrow() as (own, _), AsyncExitStack() as stack:
            isolation = read_committed if self.blocking else async_read_committed
            await self._enter(stack, isolation(own))
            rows = await resolved(send(own))
        return list(rows)

    @asynccontextmanager
    async def _borrow(self) -> AsyncIterator[tuple[Any, Any]]:
        """Borrow a connection under the call timeout, and report its failure to `retrying`."""
        conn = None
        try:
            async with AsyncExitStack() as stack:
                conn = await self._enter(stack, self._database.borrow())
                with self._call_timeout.guard(conn) as call:
                    yield conn, call
        except (*UNREACHABLE, *REFUSALS) as error:
            # The application's code may also raise these errors, for another connection.
            if conn is not None and not conn.closed:
                raise
            raise _Disconnected(error) from None

    async def _enter(self, stack: AsyncExitStack, context: Any) -> Any:
        if self.blocking:
            return stack.enter_context(context)
        return await stack.enter_async_context(context)


class _Disconnected(Exception):
    """A call failed with its connection, and may have been committed."""

    def __init__(self, error: psycopg.Error) -> None:
        self.error = error
