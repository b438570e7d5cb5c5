"""What a handler is given: a job, or a batch of them, in the hands of a worker."""

from __future__ import annotations

import threading
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field

from .._db._caller_transaction import Joinable
from .._db._conninfo import Connection
from ..client import Client
from ..models import Child, Job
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
    """As `threading.Event`, which costs more to make than all else of a job: few are waited for."""

    __slots__ = ("_event", "_set")

    def __init__(self) -> None:
        self._set = False
        self._event: threading.Event | None = None

    def __bool__(self) -> bool:
        return self._set

    def __repr__(self) -> str:
        return f"<lost: {self._set}>"

    def is_set(self) -> bool:
        """Whether it is."""
        return self._set

    def set(self) -> None:
        """Wake all who wait."""
        self._set = True
        if self._event is not None:
            self._event.set()

    def wait(self, timeout: float | None = None) -> bool:
        """Until it is set, or so many seconds; answers whether it is."""
        with _event_lock:
            event = self._event = self._event or threading.Event()
        # Looked at only now, so that a set() which has not seen the event is seen here.
        return self._set or event.wait(timeout)


_event_lock = threading.Lock()


@dataclass(frozen=True, slots=True)
class HeldJob(Job):
    """A job in the hands of a worker."""

    lost: Lost = field(default_factory=Lost, compare=False, repr=False)
    """Set when the lease is lost or the handler's time is over: what it answers counts no more."""
    _transaction: TransactionState = field(
        default_factory=TransactionState, compare=False, repr=False
    )

    @property
    def key(self) -> tuple[int, int]:
        """The claim: the same job may be claimed again while an old handler still runs."""
        return self.job_id, self.token


@dataclass(frozen=True, slots=True)
class RunningJob(HeldJob):
    """A job in the hands of a handler that runs in a thread."""

    _context: WorkerContext[Client] | None = field(default=None, compare=False, repr=False)

    @contextmanager
    def transaction(self) -> Iterator[Connection]:
        """A transaction in which what the block does commits together with the job's ack, or not.

        It begins with `require_lease`, so that no other run can commit too: LeaseLost or
        JobNotFound. An exception of the block rolls it back, and the job is retried unless the
        handler catches it. What the handler does or raises after it cannot undo the ack.
        """
        client, call_timeout = require_context(self._context)
        with (
            client._borrow() as conn,
            abortable([self], conn, call_timeout) as call,
            ExitStack() as after_commit,
            conn.transaction(),
        ):
            client.require_lease(self.job_id, self.token, conn=conn)
            with handler_block(call, conn):
                yield conn
            after_commit.enter_context(committing([self._transaction]))
            require_acked([self], [client.ack(self.job_id, self.token, conn=conn)])

    def ack(self, *, conn: Joinable) -> None:
        """Ack in a transaction of the caller's: LeaseLost if the claim is not held any more.

        It commits with what else is done there, also through SQLAlchemy or Django. Make it the
        last thing; then commit and return, or roll back and raise.
        """
        client, _ = require_context(self._context)
        require_acked([self], [client.ack(self.job_id, self.token, conn=conn)])
        self._transaction.committing = True

    def child_results(self) -> list[Child]:
        """How the job's children have ended, in the order of their ids.

        That is all of them if `children` says how many they are; if it is None, the job has none or
        is still to wait for them. Inside of `transaction` it is read there.
        """
        client, _ = require_context(self._context)
        return client.child_results(self.job_id, conn=self._transaction.conn)


class Batch(tuple[RunningJob, ...]):
    """Jobs of one queue in the hands of a batch handler that runs in a thread."""

    __slots__ = ()

    @contextmanager
    def transaction(self) -> Iterator[Connection]:
        """A transaction in which what the block does commits together with all acks, or not.

        If one lease is lost, LeaseLost rolls all back. An exception of the block does so too, and
        the jobs are retried unless the handler catches it.
        """
        client, call_timeout = require_context(self[0]._context)
        with (
            client._borrow() as conn,
            abortable(self, conn, call_timeout) as call,
            ExitStack() as after_commit,
            conn.transaction(),
        ):
            with handler_block(call, conn):
                yield conn
            after_commit.enter_context(committing([job._transaction for job in self]))
            # Its row locks fence off every other run, as require_lease does for a single job.
            rows = client.ack_many(*ids_and_tokens(self), conn=conn)
            require_acked(self, [row.outcome for row in rows])


def ids_and_tokens(jobs: Iterable[HeldJob]) -> tuple[list[int], list[int]]:
    """Their ids and tokens."""
    ids, tokens = [], []
    for job in jobs:
        ids.append(job.job_id)
        tokens.append(job.token)
    return ids, tokens
