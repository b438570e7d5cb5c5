"""The jobs and batches that handlers receive."""

# ruff: noqa: A002

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field
from datetime import timedelta
from functools import partial
from typing import Any, TypeVar, overload

from psycopg import AsyncConnection

from ..._db._caller_transaction import AsyncJoinable, Joinable
from ..._db._conninfo import Connection
from ...client import AsyncClient, Client
from ...client._internal import async_keeps_snapshot, database_of, keeps_snapshot
from ...models import Child
from .._runtime._call_timeout import CallTimeout
from ._frozen import constructor
from ._held_job import ACK_SENT, HeldJob, ids_and_tokens
from ._progress import GET_PROGRESS_RELEASE, decode_progress, send_progress, sending_text
from ._step_calls import run_blocking
from ._steps import Steps, open_connection
from ._transaction import (
    WorkerContext,
    job_transaction,
    require_acked,
    require_context,
    require_may_ack,
)

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class RunningJob(HeldJob):
    """A claimed job, as passed to a synchronous handler."""

    _context: WorkerContext[Client] | None = field(default=None, compare=False, repr=False)

    @contextmanager
    def transaction(self) -> Iterator[Connection]:
        """Open a transaction that commits the block's statements together with the job's ack.

        It starts with `require_lease`, so only one attempt of the job can commit; other attempts
        get LeaseLost or JobNotFound. An exception in the block rolls the transaction back, and the
        job is retried unless the handler catches the exception. Once the block has committed,
        nothing that the handler does or raises undoes the ack.
        """
        client, call_timeout = require_context(self._context)
        require_may_ack([self])  # before borrowing, because a step may have the last connection
        for this_try in database_of(client).sessions.tries():
            with (
                this_try,
                database_of(client).borrow() as conn,
                job_transaction([self], conn, call_timeout, keeps_snapshot(conn)) as handler_block,
                conn.transaction(),
            ):
                if self._transaction.setup:
                    conn.execute(self._transaction.setup)
                client.require_lease(self.job_id, self.token, conn=conn)
                this_try.hand_over(conn)
                with handler_block:
                    yield conn
                _store_progress(client, [self], conn)
                require_acked([self], [_ack(client, self, conn)])

    def ack(self, *, conn: Joinable) -> None:
        """Ack the job in the caller's transaction. Raises LeaseLost if the claim has ended.

        The ack commits with the rest of the transaction, which may belong to SQLAlchemy or Django.
        Make it the last statement. Then either commit and return, or roll back and raise.
        """
        client, _ = require_context(self._context)
        require_may_ack([self])
        _store_progress(client, [self], conn)
        require_acked([self], [_ack(client, self, conn)])
        self._transaction.record(ACK_SENT)

    def set_progress(self, value: object) -> bool:
        """Report any JSON value as the job's progress, without waiting for the database.

        The worker stores the latest value within about half a second, and before it settles the
        job. A rollback of `transaction` does not undo it. Returns False, and stores nothing, if
        `lost` is set or the handler has acked the job. Raises InvalidJson or PayloadTooLarge.
        """
        return send_progress(self, require_context(self._context).client, value)

    def get_progress(self) -> Any:
        """Return the job's latest progress, from this attempt or an earlier one, or None.

        Before schema release 0003, reading that of an earlier attempt requires the observer
        capability.
        """
        client, _ = require_context(self._context)
        if (text := self._transaction.progress) is not None:
            return decode_progress(client, text)
        conn = open_connection(self)
        if client.schema_version(conn=conn) >= GET_PROGRESS_RELEASE:
            return client.get_progress(self.job_id, conn=conn)
        found = client.get_job(self.job_id, conn=conn)
        return found and found.progress

    def child_results(self) -> list[Child]:
        """Return the outcomes of the job's finished children, in id order.

        The list is complete if `children` is a number. If `children` is None, the job has no
        children or has yet to wait for them. Inside a `transaction` block or a transactional step,
        the query runs in that transaction.
        """
        client, _ = require_context(self._context)
        return client.child_results(self.job_id, conn=open_connection(self))

    def step(
        self, name: str, fn: Callable[[], T], *, type: object = None, conn: Joinable | None = None
    ) -> T:
        """Call `fn` and store its result, or return the result that an earlier run has stored.

        Each run may use a name once, but may repeat a step that raised. The result must be a JSON
        value, or match `type`, which is any annotation that a task accepts. `fn` runs again if the
        worker fails before the result is stored. Requires schema release 0003.

        With `conn`, the result is stored in that connection's open transaction, which may belong
        to SQLAlchemy or Django, so the writes of `fn` on it happen exactly once. Commit it before
        the next wait, and roll it back if this method raises.
        """
        result: T = run_blocking(Steps(self, self._context).step(name, fn, type, conn))
        return result

    def transactional_step(
        self, name: str, fn: Callable[[Connection], T], *, type: object = None
    ) -> T:
        """Like `step`, but pass `fn` a connection whose writes commit with the result.

        The writes happen exactly once, and the job is not acked. If the connection fails before
        the commit, `fn` is called again in a new transaction.
        """
        result: T = run_blocking(Steps(self, self._context).transactional_step(name, fn, type))
        return result

    @overload
    def wait_for(
        self,
        name: str,
        timeout: timedelta | None = None,
        *,
        signal: str | None = None,
        type: type[T],
    ) -> T: ...
    @overload
    def wait_for(
        self,
        name: str,
        timeout: timedelta | None = None,
        *,
        signal: str | None = None,
        type: object = None,
    ) -> Any: ...
    def wait_for(
        self,
        name: str,
        timeout: timedelta | None = None,
        *,
        signal: str | None = None,
        type: object = None,
    ) -> Any:
        """Return the value of the signal named `signal`, by default `name`, converted to `type`.

        If the signal has not arrived, this releases the job without using an attempt and ends the
        handler with JobWaiting. The handler runs again from its start at the signal, or `timeout`
        after the first call, when this raises SignalTimeout. A batch handler cannot wait.
        """
        return run_blocking(Steps(self, self._context).wait_for(name, timeout, signal, type))

    def sleep(self, name: str, duration: timedelta) -> None:
        """Release the job for `duration`, as `wait_for` does. A signal `name` ends the sleep."""
        run_blocking(Steps(self, self._context).sleep(name, duration))


class Batch(tuple[RunningJob, ...]):
    """Claimed jobs of one queue, as passed to a synchronous batch handler."""

    __slots__ = ()

    @contextmanager
    def transaction(self) -> Iterator[Connection]:
        """Open a transaction that commits the block's statements together with every job's ack.

        If any lease is lost, it rolls back and raises LeaseLost. An exception in the block also
        rolls it back, and the jobs are retried unless the handler catches the exception.
        """
        client, call_timeout = require_context(self[0]._context)
        require_may_ack(self)
        for this_try in database_of(client).sessions.tries():
            with (
                this_try,
                database_of(client).borrow() as conn,
                job_transaction(self, conn, call_timeout, keeps_snapshot(conn)) as handler_block,
                conn.transaction(),
            ):
                this_try.hand_over(conn)
                with handler_block:
                    yield conn
                _store_progress(client, self, conn)
                # The row locks of ack_many exclude other attempts, as require_lease does for a job.
                require_acked(self, _ack_batch(client, self, conn))


@dataclass(frozen=True, slots=True)
class AsyncRunningJob(HeldJob):
    """A claimed job, as passed to a coroutine handler."""

    _context: WorkerContext[AsyncClient] | None = field(default=None, compare=False, repr=False)

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[AsyncConnection[Any]]:
        """Open a transaction that also acks the job. See `RunningJob.transaction`."""
        client, call_timeout = require_context(self._context)
        require_may_ack([self])  # before borrowing, because a step may have the last connection
        for this_try in database_of(client).sessions.tries():
            async with this_try, database_of(client).borrow() as conn:
                snapshot = await async_keeps_snapshot(conn)
                with job_transaction([self], conn, call_timeout, snapshot) as handler_block:
                    async with conn.transaction():
                        if self._transaction.setup:
                            await conn.execute(self._transaction.setup)
                        await client.require_lease(self.job_id, self.token, conn=conn)
                        this_try.hand_over(conn)
                        with handler_block:
                            yield conn
                        await _async_store_progress(client, [self], conn)
                        require_acked([self], [await _async_ack(client, self, conn)])

    async def ack(self, *, conn: AsyncJoinable) -> None:
        """Ack the job in the caller's transaction. See `RunningJob.ack`."""
        client, _ = require_context(self._context)
        require_may_ack([self])
        await _async_store_progress(client, [self], conn)
        require_acked([self], [await _async_ack(client, self, conn)])
        self._transaction.record(ACK_SENT)

    def set_progress(self, value: object) -> bool:
        """Report the job's progress. This is not a coroutine. See `RunningJob.set_progress`."""
        return send_progress(self, require_context(self._context).client, value)

    async def get_progress(self) -> Any:
        """Return the job's latest progress. See `RunningJob.get_progress`."""
        client, _ = require_context(self._context)
        if (text := self._transaction.progress) is not None:
            return decode_progress(client, text)
        conn = open_connection(self)
        if await client.schema_version(conn=conn) >= GET_PROGRESS_RELEASE:
            return await client.get_progress(self.job_id, conn=conn)
        found = await client.get_job(self.job_id, conn=conn)
        return found and found.progress

    async def child_results(self) -> list[Child]:
        """Return the outcomes of the job's children. See `RunningJob.child_results`."""
        client, _ = require_context(self._context)
        return await client.child_results(self.job_id, conn=open_connection(self))

    @overload
    async def step(
        self,
        name: str,
        fn: Callable[[], Awaitable[T]],
        *,
        type: object = None,
        conn: AsyncJoinable | None = None,
    ) -> T: ...
    @overload
    async def step(
        self,
        name: str,
        fn: Callable[[], T],
        *,
        type: object = None,
        conn: AsyncJoinable | None = None,
    ) -> T: ...
    async def step(
        self,
        name: str,
        fn: Callable[[], Any],
        *,
        type: object = None,
        conn: AsyncJoinable | None = None,
    ) -> Any:
        """Run a step, and await the result of `fn` if it is awaitable. See `RunningJob.step`."""
        result: Any = await Steps(self, self._context).step(name, fn, type, conn)
        return result

    async def transactional_step(
        self, name: str, fn: Callable[[AsyncConnection[Any]], Awaitable[T]], *, type: object = None
    ) -> T:
        """Run a step in a transaction. See `RunningJob.transactional_step`."""
        result: T = await Steps(self, self._context).transactional_step(name, fn, type)
        return result

    @overload
    async def wait_for(
        self,
        name: str,
        timeout: timedelta | None = None,
        *,
        signal: str | None = None,
        type: type[T],
    ) -> T: ...
    @overload
    async def wait_for(
        self,
        name: str,
        timeout: timedelta | None = None,
        *,
        signal: str | None = None,
        type: object = None,
    ) -> Any: ...
    async def wait_for(
        self,
        name: str,
        timeout: timedelta | None = None,
        *,
        signal: str | None = None,
        type: object = None,
    ) -> Any:
        """Return the value of a signal, once other steps have ended. See `RunningJob.wait_for`."""
        return await Steps(self, self._context).wait_for(name, timeout, signal, type)

    async def sleep(self, name: str, duration: timedelta) -> None:
        """Release the job for `duration`. See `RunningJob.sleep`."""
        await Steps(self, self._context).sleep(name, duration)


class AsyncBatch(tuple[AsyncRunningJob, ...]):
    """Claimed jobs of one queue, as passed to a coroutine batch handler."""

    __slots__ = ()

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[AsyncConnection[Any]]:
        """Open a transaction that also acks every job. See `Batch.transaction`."""
        client, call_timeout = require_context(self[0]._context)
        require_may_ack(self)
        for this_try in database_of(client).sessions.tries():
            async with this_try, database_of(client).borrow() as conn:
                snapshot = await async_keeps_snapshot(conn)
                with job_transaction(self, conn, call_timeout, snapshot) as handler_block:
                    async with conn.transaction():
                        this_try.hand_over(conn)
                        with handler_block:
                            yield conn
                        await _async_store_progress(client, self, conn)
                        require_acked(self, await _async_ack_batch(client, self, conn))


def job_factory(client: Client | AsyncClient, call_timeout: CallTimeout) -> Callable[..., HeldJob]:
    """Return the constructor of jobs whose transactions use `client`, which decides their class."""
    if isinstance(client, Client):
        return partial(constructor(RunningJob), _context=WorkerContext(client, call_timeout))
    return partial(constructor(AsyncRunningJob), _context=WorkerContext(client, call_timeout))


def batch_of(jobs: Sequence[Any]) -> Batch | AsyncBatch:
    """Return the kind of batch that matches the jobs' class."""
    return Batch(jobs) if isinstance(jobs[0], RunningJob) else AsyncBatch(jobs)


def _store_progress(client: Client, jobs: Sequence[HeldJob], conn: Joinable) -> None:
    """Write the last progress in the transaction that acks the jobs, so that history keeps it."""
    if any(texts := [job._transaction.progress for job in jobs]):
        sending_text(client).heartbeat_many(*ids_and_tokens(jobs), progresses=texts, conn=conn)


async def _async_store_progress(
    client: AsyncClient, jobs: Sequence[HeldJob], conn: AsyncJoinable
) -> None:
    if any(texts := [job._transaction.progress for job in jobs]):
        sender = sending_text(client)
        await sender.heartbeat_many(*ids_and_tokens(jobs), progresses=texts, conn=conn)


def _ack(client: Client, job: HeldJob, conn: Joinable, result: object = None) -> str:
    if (keep_done := job._transaction.keep_done) is None:
        return client.ack(*job.key, result, conn=conn)
    return client.ack_and_keep(*job.key, keep_done, result, conn=conn)


def _ack_batch(client: Client, jobs: Batch, conn: Joinable) -> list[str]:
    if all(job._transaction.keep_done is None for job in jobs):
        return [row.outcome for row in client.ack_many(*ids_and_tokens(jobs), conn=conn)]
    # Rows must be locked in id order.
    outcomes = {job.key: _ack(client, job, conn) for job in sorted(jobs, key=lambda j: j.key)}
    return [outcomes[job.key] for job in jobs]


async def _async_ack(client: AsyncClient, job: HeldJob, conn: AsyncJoinable) -> str:
    if (keep_done := job._transaction.keep_done) is None:
        return await client.ack(*job.key, conn=conn)
    return await client.ack_and_keep(*job.key, keep_done, conn=conn)


async def _async_ack_batch(client: AsyncClient, jobs: AsyncBatch, conn: AsyncJoinable) -> list[str]:
    if all(job._transaction.keep_done is None for job in jobs):
        return [row.outcome for row in await client.ack_many(*ids_and_tokens(jobs), conn=conn)]
    # Rows must be locked in id order.
    outcomes = {
        job.key: await _async_ack(client, job, conn) for job in sorted(jobs, key=lambda j: j.key)
    }
    return [outcomes[job.key] for job in jobs]
