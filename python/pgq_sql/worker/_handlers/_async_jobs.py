"""The jobs and batches that coroutine handlers receive."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager
from dataclasses import dataclass, field
from typing import Any

from psycopg import AsyncConnection

from ..._db._caller_transaction import AsyncJoinable
from ...client import AsyncClient
from ...client._internal import database_of
from ...models import Child
from ._jobs import HeldJob, ids_and_tokens
from ._transaction import (
    WorkerContext,
    abortable,
    committing,
    handler_block,
    require_acked,
    require_context,
)


@dataclass(frozen=True, slots=True)
class AsyncRunningJob(HeldJob):
    """A claimed job, as passed to a coroutine handler."""

    _context: WorkerContext[AsyncClient] | None = field(default=None, compare=False, repr=False)

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[AsyncConnection[Any]]:
        """Open a transaction that also acks the job. See `RunningJob.transaction`."""
        client, call_timeout = require_context(self._context)
        async with database_of(client).borrow() as conn:
            with abortable([self], conn, call_timeout) as call, ExitStack() as after_commit:
                async with conn.transaction():
                    if self._transaction.setup:
                        await conn.execute(self._transaction.setup)
                    await client.require_lease(self.job_id, self.token, conn=conn)
                    with handler_block(call, conn):
                        yield conn
                    after_commit.enter_context(committing([self._transaction]))
                    outcome = await _ack(client, self, conn)
                    require_acked([self], [outcome])

    async def ack(self, *, conn: AsyncJoinable) -> None:
        """Ack the job in the caller's transaction. See `RunningJob.ack`."""
        client, _ = require_context(self._context)
        require_acked([self], [await _ack(client, self, conn)])
        self._transaction.committing = True

    async def child_results(self) -> list[Child]:
        """Return the outcomes of the job's children. See `RunningJob.child_results`."""
        client, _ = require_context(self._context)
        return await client.child_results(self.job_id, conn=self._transaction.conn)


class AsyncBatch(tuple[AsyncRunningJob, ...]):
    """Claimed jobs of one queue, as passed to a coroutine batch handler."""

    __slots__ = ()

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[AsyncConnection[Any]]:
        """Open a transaction that also acks every job. See `Batch.transaction`."""
        client, call_timeout = require_context(self[0]._context)
        async with database_of(client).borrow() as conn:
            with abortable(self, conn, call_timeout) as call, ExitStack() as after_commit:
                async with conn.transaction():
                    with handler_block(call, conn):
                        yield conn
                    after_commit.enter_context(committing([job._transaction for job in self]))
                    require_acked(self, await _ack_batch(client, self, conn))


async def _ack(client: AsyncClient, job: HeldJob, conn: AsyncJoinable) -> str:
    if (keep_done := job._transaction.keep_done) is None:
        return await client.ack(*job.key, conn=conn)
    return await client.ack_and_keep(*job.key, keep_done, conn=conn)


async def _ack_batch(client: AsyncClient, jobs: AsyncBatch, conn: AsyncJoinable) -> list[str]:
    if all(job._transaction.keep_done is None for job in jobs):
        return [row.outcome for row in await client.ack_many(*ids_and_tokens(jobs), conn=conn)]
    # Rows must be locked in id order.
    outcomes = {job.key: await _ack(client, job, conn) for job in sorted(jobs, key=lambda j: j.key)}
    return [outcomes[job.key] for job in jobs]
