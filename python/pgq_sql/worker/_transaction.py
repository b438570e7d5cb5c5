"""What a handler is given: a job, or a batch of them, in the hands of a worker."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Generic, NamedTuple, TypeVar

import psycopg
from psycopg.pq import TransactionStatus

from .._db._conninfo import AnyConnection
from .._db._socket_abort import Line
from ..errors import Closed, InvalidState, LeaseLost
from ._call_timeout import Call, CallTimeout
from ._reconnect import UNREACHABLE

if TYPE_CHECKING:
    from ._jobs import HeldJob

ClientT = TypeVar("ClientT")


class WorkerContext(NamedTuple, Generic[ClientT]):
    """What a job's transaction needs of its worker."""

    client: ClientT
    call_timeout: CallTimeout


def require_context(context: WorkerContext[ClientT] | None) -> WorkerContext[ClientT]:
    """The client of the worker that runs the job, and its patience."""
    if context is None:
        raise Closed("no worker runs this job", hint="Only its handler can use it so.")
    return context


@dataclass(slots=True, eq=False)
class TransactionState:
    """How far a job's `transaction` has come."""

    line: Line | None = None
    conn: Any = None
    """That of the transaction, while it is open."""
    committing: bool = False
    """Its ack is being committed, or has been: that the claim is gone is no surprise."""
    committed: bool = False
    """Its ack has been committed."""


@contextmanager
def committing(states: Collection[TransactionState]) -> Iterator[None]:
    """Around the commit."""
    for state in states:
        state.committing = True
    try:
        yield
    except BaseException as error:
        # Where only the answer got lost it may have been done: then its end is told `gone`.
        if not isinstance(error, UNREACHABLE):
            for state in states:
                state.committing = False
        raise
    for state in states:
        state.committed = True


@contextmanager
def abortable(
    jobs: Collection[HeldJob], conn: AnyConnection, call_timeout: CallTimeout
) -> Iterator[Call]:
    """If the handler's time is over, its transaction must not hold up how the jobs end."""
    if any(job._transaction.line is not None for job in jobs):
        # Their row locks would wait for each other, and PostgreSQL would see no deadlock.
        raise InvalidState("the job has a transaction already", hint="Do all in one.")
    with call_timeout.guard(conn) as call:
        for job in jobs:
            job._transaction.line, job._transaction.conn = call.line, conn
        try:
            # Looked at only now, so that whoever sets it meanwhile finds the line.
            if lost := next((job for job in jobs if job.lost), None):
                raise _lease_lost(lost, "The handler was told by job.lost.")
            yield call
        finally:
            for job in jobs:
                job._transaction.line = job._transaction.conn = None


@contextmanager
def handler_block(call: Call, conn: AnyConnection) -> Iterator[None]:
    """Around the handler's own statements, which may take as long as they like."""
    call.pause()
    try:
        yield
    except psycopg.Rollback as error:
        # psycopg would swallow it, and the handler go on as if all was done.
        raise InvalidState(
            "the transaction was rolled back", hint="To end the handler too, raise Retry."
        ) from error
    finally:
        call.restart()
    if conn.info.transaction_status == TransactionStatus.IDLE:
        raise InvalidState(
            "the transaction was ended by the handler's own statement",
            hint="The block ends it, together with the job.",
        )


def require_acked(jobs: Iterable[HeldJob], outcomes: Iterable[str]) -> None:
    """Roll the transaction back if a lease has run out in it."""
    for job, outcome in zip(jobs, outcomes, strict=True):
        if outcome != "acked":
            raise _lease_lost(job, "It ran out during the transaction, which is rolled back.")


def _lease_lost(job: HeldJob, hint: str) -> LeaseLost:
    return LeaseLost("the lease is lost", detail=f"job {job.job_id}, token {job.token}", hint=hint)
