"""The steps and checks behind `job.transaction()`, shared by sync and async jobs."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from typing import Generic, NamedTuple, TypeVar

import psycopg
from psycopg.pq import TransactionStatus

from ..._db._conninfo import AnyConnection
from ...errors import Closed, InvalidState, LeaseLost
from .._runtime._call_timeout import Call, CallTimeout
from .._runtime._outage import UNREACHABLE
from ._held_job import (
    ACK_COMMITTED,
    ACK_SENT,
    NO_ACK,
    RELEASED,
    HeldJob,
    JobWaiting,
    TransactionState,
)

ClientT = TypeVar("ClientT")


class WorkerContext(NamedTuple, Generic[ClientT]):
    """The parts of a worker that a job needs for its own database calls."""

    client: ClientT
    call_timeout: CallTimeout


def require_context(context: WorkerContext[ClientT] | None) -> WorkerContext[ClientT]:
    """Return `context`, or raise Closed if the job was not claimed by a worker."""
    if context is None:
        raise Closed("the job was not claimed by a worker", hint="Call this method from a handler.")
    return context


@contextmanager
def job_transaction(
    jobs: Collection[HeldJob], conn: AnyConnection, call_timeout: CallTimeout, snapshot: bool
) -> Iterator[AbstractContextManager[None]]:
    """Track a transaction on `conn` that acks the jobs, and let the worker abort it on a timeout.

    Open the transaction inside this context. Run the handler's block in the context that this one
    yields, and then send the ack.

    A transaction that keeps one `snapshot` cannot ack a job that another session has updated, so
    the worker does not write progress meanwhile.
    """
    if any(job._transaction.abortable is not None for job in jobs):
        # A second transaction would wait for the first, a deadlock that PostgreSQL cannot detect.
        raise InvalidState("the job already has an open transaction", hint="Use that transaction.")
    require_may_ack(jobs)
    with call_timeout.guard(conn) as call:
        for job in jobs:
            job._transaction.abortable, job._transaction.conn = call.abortable, conn
        try:
            # Check after registering, so that a concurrent timeout is either seen here or finds the
            # connection to abort.
            if lost := next((job for job in jobs if job.lost), None):
                raise lease_lost(lost, "job.lost was set before the transaction began.")
            if snapshot:
                _defer_progress(jobs, True)
            with ExitStack() as after_commit:
                yield _handler_block(jobs, call, conn, after_commit)
        finally:
            for job in jobs:
                job._transaction.abortable = job._transaction.conn = None
            if snapshot:
                _defer_progress(jobs, False)


def _defer_progress(jobs: Iterable[HeldJob], deferred: bool) -> None:
    for job in jobs:
        if job._progress is not None:
            job._progress.defer(job, deferred)


@contextmanager
def _handler_block(
    jobs: Collection[HeldJob], call: Call, conn: AnyConnection, after_commit: ExitStack
) -> Iterator[None]:
    with outside_call_timeout(call, conn):
        yield
    after_commit.enter_context(_committing([job._transaction for job in jobs]))


@contextmanager
def outside_call_timeout(call: Call, conn: AnyConnection) -> Iterator[None]:
    """Suspend the call timeout for the handler's block, which must not end the transaction."""
    call.pause()
    try:
        yield
    except psycopg.Rollback as error:
        # psycopg would suppress Rollback, and the handler would continue as if it had committed.
        raise InvalidState(
            "the transaction was rolled back", hint="Raise Retry to roll back and retry the job."
        ) from error
    finally:
        call.restart()
    if conn.info.transaction_status == TransactionStatus.IDLE:
        raise InvalidState(
            "the handler ended the job's transaction",
            hint="Do not run COMMIT or ROLLBACK inside the block; it commits on exit.",
        )


@contextmanager
def _committing(states: Collection[TransactionState]) -> Iterator[None]:
    """Record in `states` the progress of the ack and commit that run inside this context."""
    for state in states:
        state.record(ACK_SENT)
    try:
        yield
    except BaseException as error:
        # After a connection error the commit may have succeeded. If it did, the worker's settlement
        # returns `gone`.
        if not isinstance(error, UNREACHABLE):
            for state in states:
                state.record(NO_ACK)
        raise
    for state in states:
        state.record(ACK_COMMITTED)


def require_not_waiting(job: HeldJob) -> None:
    """Raise JobWaiting again if the handler has caught it and continued."""
    if job._transaction.release is RELEASED:
        raise JobWaiting(f"job {job.job_id} was released to wait")


def require_may_ack(jobs: Iterable[HeldJob]) -> None:
    """Reject an ack after a wait, or during a step, whose writes could then no longer commit."""
    for job in jobs:
        require_not_waiting(job)
        if (steps := job._transaction.steps) and (running := steps.running.copy()):
            raise InvalidState(
                f"the job's ack cannot run during step {min(running)!r}",
                hint="Call job.transaction() or job.ack() after the last step.",
            )


def require_acked(jobs: Iterable[HeldJob], outcomes: Iterable[str]) -> None:
    """Raise LeaseLost, which rolls the transaction back, unless every job was acked."""
    for job, outcome in zip(jobs, outcomes, strict=True):
        if outcome != "acked":
            require_not_waiting(job)
            raise lease_lost(job, "The lease ended during the transaction, which must roll back.")


def lease_lost(job: HeldJob, hint: str) -> LeaseLost:
    """Return the error for a claim that has ended."""
    return LeaseLost("the lease is lost", detail=f"job {job.job_id}, token {job.token}", hint=hint)
