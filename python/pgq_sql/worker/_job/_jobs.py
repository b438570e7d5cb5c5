"""The jobs and batches that handlers receive."""

# ruff: noqa: A002

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import AbstractContextManager, asynccontextmanager
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar, overload

from psycopg import AsyncConnection

from ..._db._caller_transaction import AsyncJoinable, Joinable
from ..._db._conninfo import Connection
from ...client import AsyncClient, Client
from ...models import Child
from ._ack import ack_by_handler
from ._borrowing import client_for
from ._frozen import constructor
from ._held_job import HeldJob, WorkerContext, open_connection
from ._progress import read_progress, send_progress
from ._sync_and_async import run_blocking
from ._transaction import async_transaction, transaction

if TYPE_CHECKING:
    from .._steps._steps import Steps
    from .._steps._waits import Waits

T = TypeVar("T")


@dataclass(frozen=True, slots=True, repr=False)
class RunningJob(HeldJob):
    """A claimed job, as passed to a synchronous handler."""

    def transaction(self) -> AbstractContextManager[Connection]:
        """Open a transaction that commits the block's statements together with the job's ack.

        It starts with `require_lease`, so only one attempt of the job can commit; other attempts
        get LeaseLost or JobNotFound. An exception in the block rolls the transaction back, and the
        job is retried unless the handler catches the exception. Once the block has committed,
        nothing that the handler does or raises undoes the ack.

        Unless the client has a pool, the end of the transaction resets the role and all settings.

        A value that the handler returns afterwards is not stored. If a task's return annotation is
        neither None nor Any, this raises InvalidState and the job is dead. Such a task uses
        `transactional=True` of `Tasks.task`.

        Unless the client has a pool, it first waits while the worker has 20 open transactions,
        including those of batches and steps. That wait does not count towards the task's timeout.

        If the server refuses a connection, the wait for one is limited, also by the task's timeout
        and a pool's, and ends in OperationalError. That is also raised if the handler already holds
        a connection, or if the worker is stopping and has none. The same applies to `get_progress`
        and `child_results`, whereas steps keep trying.
        """
        return transaction([self], checks_lease=True)

    def ack(self, *, conn: Joinable, result: object = ...) -> None:
        """Ack the job in the caller's transaction. Raises LeaseLost if the claim has ended.

        The ack commits with the rest of the transaction, which may belong to SQLAlchemy or Django.
        Make it the last statement, so flush a SQLAlchemy session first. Then either commit and
        return, or roll back and raise.

        A value that the handler returns afterwards is not stored, so also pass it as `result`. It
        is converted and checked like a return value. In a `transaction` block, pass that block's
        connection or one of its cursors.
        """
        run_blocking(ack_by_handler(self, conn, result))

    def set_progress(self, value: object) -> bool:
        """Report any JSON value as the job's progress, without waiting for the database.

        The worker stores the latest value within about half a second, and before it settles the
        job. A rollback of `transaction` does not undo it. Returns False, and stores nothing, if
        `lost` is set or the handler has acked the job. Raises InvalidJson or PayloadTooLarge, and
        LeaseLost in a thread that has timed out.

        Above READ COMMITTED, the value is stored only after `transaction` ends, and storing it
        during your own transaction makes `ack` fail to serialize. A crash can lose the last value.
        """
        return send_progress(self, value)

    def get_progress(self) -> Any:
        """Return the job's latest progress, from this attempt or an earlier one, or None."""
        return run_blocking(read_progress(self, open_connection(self)))

    def child_results(self) -> list[Child]:
        """Return all children of the job in id order. One that has not ended has no `outcome`.

        All have ended if `children` is a number. Inside a `transaction` block or a transactional
        step, the query runs in that transaction. `Task.result_of` gives a child's result its type.
        """
        client: Client = client_for(self)
        return _seen(self, client.child_results(self.job_id, conn=open_connection(self)))

    def wait_for_children(self, name: str | None = None) -> list[Child]:
        """Return the job's children once all have ended, or at once if it has none.

        Until then, this releases the job like `wait_for`. Add the children in a step, so that a
        replay does not add them again. A replay returns the same children, with their current
        outcomes. Calls without a `name` are matched by their order, so name each call that a
        replay might skip or add. A call is saved as the step `wait for children: NAME`, or as
        `wait for children N` without a name.
        """
        count = run_blocking(waits_of(self).wait_for_children(name))
        return self.child_results()[:count]

    def step(
        self,
        name: str,
        fn: Callable[[], T],
        *,
        type: object = None,
        conn: Joinable | None = None,
        restart_attempts: bool = False,
        max_attempts: int | None = None,
    ) -> T:
        """Call `fn` and store its result, or return the result that an earlier run has stored.

        Each run may use a name once, but may repeat a step that raised. The result must be a JSON
        value, or match `type`, which is any annotation that a task accepts. `fn` runs again if the
        worker fails before the result is stored.

        With `conn`, the result is stored in that connection's open transaction, which may belong
        to SQLAlchemy or Django, so the writes of `fn` on it happen exactly once. Commit it before
        the next wait, and roll it back if this method raises. In `atomic()`, a task of the Django
        app uses that block's connection by default. Any other step without `conn` raises
        InvalidState there, as does one in a block of another database.

        With `max_attempts`, an exception of `fn` does not reach the handler. The job runs again
        after its backoff, without using one of its own attempts. After the step's last attempt,
        this raises StepFailed, as it does in every replay. Retry can set the delay. Snooze,
        DeadLetter and AbandonLease keep their meaning, but `dead_letter_on` does not apply. A batch
        handler cannot pass `max_attempts`.

        Without `max_attempts`, let the exception end the handler, so that the job is retried. If
        the handler catches it and goes on to another step or wait, a replay raises a stored copy.

        With `restart_attempts`, saving the step makes this attempt count as the job's first.
        """
        steps = _steps(self, restart_attempts, max_attempts)
        result: T = run_blocking(steps.step(name, fn, type, conn))
        return result

    def transactional_step(
        self,
        name: str,
        fn: Callable[[Connection], T],
        *,
        type: object = None,
        restart_attempts: bool = False,
        max_attempts: int | None = None,
    ) -> T:
        """Like `step`, but pass `fn` a connection whose writes commit with the result.

        The writes happen exactly once, and the job is not acked. If the connection fails before
        the commit, `fn` is called again in a new transaction.
        """
        steps = _steps(self, restart_attempts, max_attempts)
        result: T = run_blocking(steps.transactional_step(name, fn, type))
        return result

    @overload
    def wait_for(
        self,
        name: str,
        timeout: timedelta | datetime | None = None,
        *,
        signal: str | None = None,
        type: type[T],
    ) -> T: ...
    @overload
    def wait_for(
        self,
        name: str,
        timeout: timedelta | datetime | None = None,
        *,
        signal: str | None = None,
        type: object = None,
    ) -> Any: ...
    def wait_for(
        self,
        name: str,
        timeout: timedelta | datetime | None = None,
        *,
        signal: str | None = None,
        type: object = None,
    ) -> Any:
        """Return the value of the signal named `signal`, by default `name`, converted to `type`.

        If the signal has not arrived, this releases the job without using an attempt and ends the
        handler with JobWaiting. The handler runs again from its start at the signal, or at the
        deadline, when this raises SignalTimeout. `timeout` is the deadline or the time until then,
        and only the first call sets it. A batch handler cannot wait.
        """
        return run_blocking(waits_of(self).wait_for(name, timeout, signal, type))

    def wait_for_any(
        self,
        name: str,
        signals: Sequence[str],
        timeout: timedelta | datetime | None = None,
        *,
        type: object = None,
    ) -> tuple[str, Any]:
        """Like `wait_for`, but return the name and the value of the first of several signals.

        The other signals stay available to later waits.
        """
        return run_blocking(waits_of(self).wait_for_any(name, signals, timeout, type))

    def sleep(self, name: str, duration: timedelta | datetime) -> None:
        """Release the job for a duration or until a time. A signal `name` ends the sleep."""
        run_blocking(waits_of(self).sleep(name, duration))


class Batch(tuple[RunningJob, ...]):
    """Claimed jobs of one queue, as passed to a synchronous batch handler."""

    __slots__ = ()

    def transaction(self) -> AbstractContextManager[Connection]:
        """Open a transaction that commits the block's statements together with every job's ack.

        If any lease is lost, it rolls back and raises LeaseLost. An exception in the block also
        rolls it back, and the jobs are retried unless the handler catches the exception.
        """
        return transaction(self, checks_lease=False)


@dataclass(frozen=True, slots=True, repr=False)
class AsyncRunningJob(HeldJob):
    """A claimed job, as passed to a coroutine handler. Its waits let its other steps end first."""

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[AsyncConnection[Any]]:
        """Open a transaction that also acks the job. See `RunningJob.transaction`."""
        async with async_transaction([self], checks_lease=True) as conn:
            yield conn

    async def ack(self, *, conn: AsyncJoinable, result: object = ...) -> None:
        """Ack the job in the caller's transaction. See `RunningJob.ack`."""
        await ack_by_handler(self, conn, result)

    def set_progress(self, value: object) -> bool:
        """Report the job's progress. This is not a coroutine. See `RunningJob.set_progress`."""
        return send_progress(self, value)

    async def get_progress(self) -> Any:
        """Return the job's latest progress. See `RunningJob.get_progress`."""
        return await read_progress(self, open_connection(self))

    async def child_results(self) -> list[Child]:
        """Return the outcomes of the job's children. See `RunningJob.child_results`."""
        client: AsyncClient = client_for(self)
        return _seen(self, await client.child_results(self.job_id, conn=open_connection(self)))

    async def wait_for_children(self, name: str | None = None) -> list[Child]:
        """Return the job's children once all have ended. See `RunningJob.wait_for_children`."""
        count = await waits_of(self).wait_for_children(name)
        return (await self.child_results())[:count]

    @overload
    async def step(
        self,
        name: str,
        fn: Callable[[], Awaitable[T]],
        *,
        type: object = None,
        conn: AsyncJoinable | None = None,
        restart_attempts: bool = False,
        max_attempts: int | None = None,
    ) -> T: ...
    @overload
    async def step(
        self,
        name: str,
        fn: Callable[[], T],
        *,
        type: object = None,
        conn: AsyncJoinable | None = None,
        restart_attempts: bool = False,
        max_attempts: int | None = None,
    ) -> T: ...
    async def step(
        self,
        name: str,
        fn: Callable[[], Any],
        *,
        type: object = None,
        conn: AsyncJoinable | None = None,
        restart_attempts: bool = False,
        max_attempts: int | None = None,
    ) -> Any:
        """Run a step, and await the result of `fn` if it is awaitable. See `RunningJob.step`."""
        steps = _steps(self, restart_attempts, max_attempts)
        result: Any = await steps.step(name, fn, type, conn)
        return result

    async def transactional_step(
        self,
        name: str,
        fn: Callable[[AsyncConnection[Any]], Awaitable[T]],
        *,
        type: object = None,
        restart_attempts: bool = False,
        max_attempts: int | None = None,
    ) -> T:
        """Run a step in a transaction. See `RunningJob.transactional_step`."""
        steps = _steps(self, restart_attempts, max_attempts)
        result: T = await steps.transactional_step(name, fn, type)
        return result

    @overload
    async def wait_for(
        self,
        name: str,
        timeout: timedelta | datetime | None = None,
        *,
        signal: str | None = None,
        type: type[T],
    ) -> T: ...
    @overload
    async def wait_for(
        self,
        name: str,
        timeout: timedelta | datetime | None = None,
        *,
        signal: str | None = None,
        type: object = None,
    ) -> Any: ...
    async def wait_for(
        self,
        name: str,
        timeout: timedelta | datetime | None = None,
        *,
        signal: str | None = None,
        type: object = None,
    ) -> Any:
        """Return the value of a signal, once other steps have ended. See `RunningJob.wait_for`."""
        return await waits_of(self).wait_for(name, timeout, signal, type)

    async def wait_for_any(
        self,
        name: str,
        signals: Sequence[str],
        timeout: timedelta | datetime | None = None,
        *,
        type: object = None,
    ) -> tuple[str, Any]:
        """Wait for the first of several signals. See `RunningJob.wait_for_any`."""
        return await waits_of(self).wait_for_any(name, signals, timeout, type)

    async def sleep(self, name: str, duration: timedelta | datetime) -> None:
        """Release the job for `duration`. See `RunningJob.sleep`."""
        await waits_of(self).sleep(name, duration)


class AsyncBatch(tuple[AsyncRunningJob, ...]):
    """Claimed jobs of one queue, as passed to a coroutine batch handler."""

    __slots__ = ()

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[AsyncConnection[Any]]:
        """Open a transaction that also acks every job. See `Batch.transaction`."""
        async with async_transaction(self, checks_lease=False) as conn:
            yield conn


def job_factory(context: WorkerContext) -> Callable[..., HeldJob]:
    """Return the constructor of jobs with this context, whose client decides their class."""
    kind = RunningJob if isinstance(context.client, Client) else AsyncRunningJob
    return partial(constructor(kind), _context=context)


def batch_of(jobs: Sequence[Any]) -> Batch | AsyncBatch:
    """Return the kind of batch that matches the jobs' class."""
    return Batch(jobs) if isinstance(jobs[0], RunningJob) else AsyncBatch(jobs)


def _seen(job: HeldJob, children: list[Child]) -> list[Child]:
    job._state.ended_jobs.update(child.child_id for child in children if child.outcome)
    return children


def _steps(job: HeldJob, restart_attempts: bool, max_attempts: int | None) -> Steps:
    from .._steps._steps import Steps

    return Steps(job, restart_attempts=restart_attempts, max_attempts=max_attempts)


def waits_of(job: HeldJob) -> Waits:
    from .._steps._waits import Waits

    return Waits(job)
