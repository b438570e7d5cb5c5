"""The transactions of a handler: `transaction()` of a job or a batch, and those of steps."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, nullcontext
from typing import Any

import psycopg
from psycopg.pq import TransactionStatus

from ..._db import _fork
from ..._db._conninfo import AnyConnection, Connection
from ..._db._socket_abort import AbortableConnection
from ...client._internal import Database, async_keeps_snapshot, keeps_snapshot
from ...errors import InvalidState
from .._runtime._call_timeout import TimedCall
from .._runtime._interruption import Interrupted
from .._runtime._outage import UNREACHABLE
from ._ack import ack_in, require_may_ack
from ._borrowing import database_for
from ._claim import Event
from ._held_job import HeldJob, context_of, lease_lost
from ._progress import progress_deferred
from ._sync_and_async import run_blocking
from ._transaction_setup import accepted_setup
from ._transaction_wait import TransactionSlot


@contextmanager
def transaction(jobs: Sequence[HeldJob], *, checks_lease: bool) -> Iterator[Connection]:
    """Run the handler's block and the ack of the jobs in one transaction.

    Without `checks_lease`, only the row locks of the ack exclude other attempts.
    """
    _require_allowed(jobs[0])
    require_may_ack(jobs)  # before borrowing, because a step may have the last connection
    with TransactionSlot(jobs) as slot:
        run_blocking(slot.acquire())
        database: Database = database_for(jobs)
        for this_try in database.sessions.tries():
            with (
                this_try,
                database.borrow() as conn,
                _tracked(jobs, conn, keeps_snapshot(conn)) as application_code,
                database.begin(conn, run_blocking(_first_statements(jobs[0], conn, checks_lease))),
            ):
                this_try.hand_over(conn)
                with application_code:
                    yield conn
                run_blocking(ack_in(jobs, database, conn, is_borrowed=True))


@asynccontextmanager
async def async_transaction(jobs: Sequence[HeldJob], *, checks_lease: bool) -> AsyncIterator[Any]:
    """Like `transaction`, for a coroutine."""
    _require_allowed(jobs[0])
    require_may_ack(jobs)
    with TransactionSlot(jobs) as slot:
        await slot.acquire()
        database = database_for(jobs)
        for this_try in database.sessions.tries():
            async with this_try, database.borrow() as conn:
                with _tracked(jobs, conn, await async_keeps_snapshot(conn)) as application_code:
                    first = await _first_statements(jobs[0], conn, checks_lease)
                    async with database.begin(conn, first):
                        this_try.hand_over(conn)
                        with application_code:
                            yield conn
                        await ack_in(jobs, database, conn, is_borrowed=True)


def _require_allowed(job: HeldJob) -> None:
    if job._state.transaction_error is not None:
        job._state.retries = False  # only a change of the code helps
        raise job._state.transaction_error()


async def _first_statements(job: HeldJob, conn: AnyConnection, checks_lease: bool) -> str:
    setup = await accepted_setup(job, conn)
    if not checks_lease:
        return setup  # the handler may begin with SET TRANSACTION, which must precede any query
    return f"{setup} select {{schema}}.require_lease({job.job_id:d}, {job.token:d})"


@contextmanager
def _tracked(
    jobs: Sequence[HeldJob], conn: AnyConnection, snapshot: bool
) -> Iterator[ApplicationCode]:
    """Tell the claims how the transaction in this context ends, and let the worker abort it.

    A transaction that keeps one `snapshot` cannot ack a job that another session has updated, so
    the worker does not write progress meanwhile.
    """
    if any(job._state.conn is not None for job in jobs):
        # A second transaction would wait for the first, a deadlock that PostgreSQL cannot detect.
        raise InvalidState("the job already has an open transaction", hint="Use that transaction.")
    require_may_ack(jobs)
    # A failure of this transaction says nothing about an earlier `job.ack(conn=...)`.
    unacked = [job for job in jobs if not job._claim.may_be_acked]
    for job in jobs:
        job._state.conn = conn
    try:
        with (
            context_of(jobs[0]).call_timeout.guard(conn) as call,
            abortable_by_timeout(jobs, call.abortable),
            progress_deferred(jobs) if snapshot else nullcontext(),
        ):
            yield ApplicationCode(call, conn)
            for job in jobs:
                job._claim.apply(Event.COMMIT_ACK)
    except BaseException as error:
        # After a connection error or an interruption, the commit may have succeeded.
        if not isinstance(error, (*UNREACHABLE, Interrupted)):
            for job in unacked:
                job._claim.apply(Event.ROLL_BACK_ACK)
        raise
    finally:
        for job in jobs:
            job._state.conn = job._state.transaction_result = None


@contextmanager
def abortable_by_timeout(jobs: Sequence[HeldJob], conn: AbortableConnection) -> Iterator[None]:
    """Let a handler timeout abort the connection, whose locks would block the jobs' settlements."""
    with _fork.lock:
        for job in jobs:
            job._state.abortable += (conn,)
    try:
        # A concurrent timeout is either seen here or finds the connection to abort.
        for job in jobs:
            if job.lost:
                raise lease_lost(job, "job.lost was set before the transaction began.")
        yield
    finally:
        with _fork.lock:
            for job in jobs:
                job._state.abortable = tuple(set(job._state.abortable) - {conn})


class ApplicationCode:
    """The context for the application's part of a transaction, which has no call timeout."""

    def __init__(self, call: TimedCall, conn: AnyConnection) -> None:
        self._call, self._conn = call, conn

    def __enter__(self) -> None:
        self._call.pause()

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self._call.restart()
        if isinstance(error, psycopg.Rollback):
            # psycopg would suppress it, and the handler would continue as if it had committed.
            raise InvalidState(
                "the transaction was rolled back",
                hint="Raise Retry to roll back and retry the job.",
            ) from error
        if error is None and self._conn.pgconn.transaction_status == TransactionStatus.IDLE:
            raise InvalidState(
                "the handler ended the job's transaction",
                hint="Do not run COMMIT or ROLLBACK inside the block; it commits on exit.",
            )
