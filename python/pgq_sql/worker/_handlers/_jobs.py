"""The jobs and batches that handlers receive."""

from __future__ import annotations

import threading
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from datetime import timedelta

from ..._db import _fork
from ..._db._caller_transaction import Joinable
from ..._db._conninfo import Connection
from ...client import Client
from ...client._internal import database_of
from ...models import Child, Job
from .._durations import checked_delay
from ._transaction import (
    TransactionState,
    WorkerContext,
    abortable,
    committing,
    handler_block,
    require_acked,
    require_context,
)


class Lost:
    """The type of `job.lost`: a flag with the `is_set`, `set` and `wait` of `threading.Event`."""

    __slots__ = ("_event", "_set")

    def __init__(self) -> None:
        self._set = False
        # Created on demand: an Event costs more than the rest of a job, and few handlers wait.
        self._event: threading.Event | None = None

    def __bool__(self) -> bool:
        return self._set

    def __repr__(self) -> str:
        return f"<lost: {self._set}>"

    def is_set(self) -> bool:
        """Return whether the flag is set."""
        return self._set

    def set(self) -> None:
        """Set the flag and wake all waiting threads."""
        self._set = True
        if self._event is not None:
            self._event.set()

    def wait(self, timeout: float | None = None) -> bool:
        """Wait up to `timeout` seconds for the flag, and return whether it is set."""
        with _fork.lock:
            event = self._event = self._event or threading.Event()
        # Read the flag after creating the event, in case a concurrent set() missed the event.
        return self._set or event.wait(timeout)


@dataclass(frozen=True, slots=True)
class HeldJob(Job):
    """A job that a worker has claimed."""

    lost: Lost = field(default_factory=Lost, compare=False, repr=False)
    """Set when the lease is lost or the handler times out. The handler should then stop."""
    _transaction: TransactionState = field(
        default_factory=TransactionState, compare=False, repr=False
    )

    @property
    def key(self) -> tuple[int, int]:
        """Identifies the claim. A job can be claimed again while an earlier handler still runs."""
        return self.job_id, self.token

    def keep_for(self, duration: timedelta) -> None:
        """Keep the job in history for `duration` if this attempt acks it. Zero deletes it.

        This overrides the `keep_done` of the job and its queue. Call it before the ack.
        """
        self._transaction.keep_done = checked_delay(duration, "duration")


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
        with (
            database_of(client).borrow() as conn,
            abortable([self], conn, call_timeout) as call,
            ExitStack() as after_commit,
            conn.transaction(),
        ):
            if self._transaction.setup:
                conn.execute(self._transaction.setup)
            client.require_lease(self.job_id, self.token, conn=conn)
            with handler_block(call, conn):
                yield conn
            after_commit.enter_context(committing([self._transaction]))
            require_acked([self], [_ack(client, self, conn)])

    def ack(self, *, conn: Joinable) -> None:
        """Ack the job in the caller's transaction. Raises LeaseLost if the claim has ended.

        The ack commits with the rest of the transaction, which may belong to SQLAlchemy or Django.
        Make it the last statement. Then either commit and return, or roll back and raise.
        """
        client, _ = require_context(self._context)
        require_acked([self], [_ack(client, self, conn)])
        self._transaction.committing = True

    def child_results(self) -> list[Child]:
        """Return the outcomes of the job's finished children, in id order.

        The list is complete if `children` is a number. If `children` is None, the job has no
        children or has yet to wait for them. Inside a `transaction` block, the query runs in that
        transaction.
        """
        client, _ = require_context(self._context)
        return client.child_results(self.job_id, conn=self._transaction.conn)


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
        with (
            database_of(client).borrow() as conn,
            abortable(self, conn, call_timeout) as call,
            ExitStack() as after_commit,
            conn.transaction(),
        ):
            with handler_block(call, conn):
                yield conn
            after_commit.enter_context(committing([job._transaction for job in self]))
            # The row locks of ack_many exclude other attempts, as require_lease does for one job.
            require_acked(self, _ack_batch(client, self, conn))


def ids_and_tokens(jobs: Sequence[HeldJob]) -> tuple[list[int], list[int]]:
    """Return the jobs' ids and tokens as parallel lists."""
    return [job.job_id for job in jobs], [job.token for job in jobs]


def _ack(client: Client, job: HeldJob, conn: Joinable) -> str:
    if (keep_done := job._transaction.keep_done) is None:
        return client.ack(*job.key, conn=conn)
    return client.ack_and_keep(*job.key, keep_done, conn=conn)


def _ack_batch(client: Client, jobs: Batch, conn: Joinable) -> list[str]:
    if all(job._transaction.keep_done is None for job in jobs):
        return [row.outcome for row in client.ack_many(*ids_and_tokens(jobs), conn=conn)]
    # Rows must be locked in id order.
    outcomes = {job.key: _ack(client, job, conn) for job in sorted(jobs, key=lambda j: j.key)}
    return [outcomes[job.key] for job in jobs]
