"""Follows each enqueue of a task with a drain."""

from __future__ import annotations

import asyncio
import math
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from contextlib import (
    AbstractContextManager,
    ExitStack,
    asynccontextmanager,
    contextmanager,
    suppress,
)
from contextvars import ContextVar
from dataclasses import dataclass
from functools import partial
from typing import Any, TypeAlias

from .._addon_support._task_registry import Report, TaskRegistry, enqueue_hooks
from ..client import AsyncClient, Client
from ..client._internal import current_hook, wait_hook
from ..models import JobState
from ..worker._inline import consists_of
from ._awaited_job import AwaitedJob, async_unserved_failure, unserved_failure
from ._calls import STALL_AFTER
from ._drain import _async_calls, _calls
from ._errors import Stalled
from ._inline import OUTCOMES, InlineWorker, Run, log
from ._other_workers import OtherWorkers
from ._skipping import Skipping
from ._transactions import run_in

POLL_INTERVAL = 0.005

Pending: TypeAlias = dict[TaskRegistry, set[str]]
"""The queues to which the tasks of each registry have added jobs."""

Drains: TypeAlias = Iterator[tuple[TaskRegistry, list[str]]]

GoesOn: TypeAlias = Callable[[InlineWorker], bool]
"""Returns whether a drain that has found no ready job must look again."""

_pending: ContextVar[Pending] = ContextVar("pgq_sql.testing.eager")
"""Set during an eager enqueue, and so in its handlers and its lifespan."""


def eager(
    enabled: bool = True, *, with_scheduled: bool = False, reraise: bool = False
) -> AbstractContextManager[object]:
    """From now on, each enqueue of a task runs the ready jobs before it returns, as `drain` does.

    This applies to all tasks, in every thread. Call it once for a whole test suite. In a `with`
    statement it ends with the block, so `with eager(False):` leaves jobs in their queues.

    The jobs run through the task's client, and in the transaction of the enqueue if that is open.
    A job that a handler enqueues runs after that handler. See `drain` for `with_scheduled`.

    With `reraise=True`, the enqueue raises the first exception of a task after all jobs have run.
    It ignores the retries of earlier jobs.

    The tasks' queues must exist. The client's methods and signals run no job, and a job of another
    `Tasks` object is snoozed. For a task of `django.tasks`, call `refresh()` on the result.
    `task_enqueued` is sent after the run. An enqueue during Django's `migrate` runs no job.

    After a failure, `result()` without a timeout runs up to 100 retries at once, unless the queue
    has a worker. Concurrent enqueues run one at a time, and raise `Stalled` after waiting 10
    seconds for one. Start a task's own threads with `copy_context().run`. While an enqueue runs
    jobs in a transaction, other threads' calls use it too, so read results after the threads end.
    """
    if not isinstance(enabled, bool):
        raise TypeError(f"enabled must be bool, not {type(enabled).__name__}; write eager()")
    enqueue_hooks.append(hook := _Eager(enabled, Skipping.of(with_scheduled, ()), reraise))
    block = ExitStack()
    block.callback(enqueue_hooks.remove, hook)
    return block


@dataclass(frozen=True, eq=False)
class _Eager:
    """The `EnqueueHook` of one call of `eager`."""

    enabled: bool
    skipping: Skipping
    reraise: bool

    @contextmanager
    def around(self, tasks: TaskRegistry, queues: set[str], conn: object) -> Iterator[Report]:
        inserted: list[int] = []
        if self._leaves_jobs(tasks, queues):
            yield lambda _rows: None
            return
        while not _turn.take():
            time.sleep(POLL_INTERVAL)
        with _turn.held({tasks: queues}) as drains:
            yield partial(_add_inserted, inserted)
            runs = self.run(drains, conn, OtherWorkers(inserted).are_busy)
        self._raise_first(runs)

    @asynccontextmanager
    async def async_around(
        self, tasks: TaskRegistry, queues: set[str], conn: object
    ) -> AsyncIterator[Report]:
        inserted: list[int] = []
        if self._leaves_jobs(tasks, queues):
            yield lambda _rows: None
            return
        while not _turn.take():
            await asyncio.sleep(POLL_INTERVAL)
        with _turn.held({tasks: queues}) as drains:
            yield partial(_add_inserted, inserted)
            runs = await self.async_run(drains, conn, OtherWorkers(inserted).are_busy)
        self._raise_first(runs)

    @contextmanager
    def around_wait(
        self, tasks: TaskRegistry, queues: set[str], client: Client, job_id: int
    ) -> Iterator[None]:
        with ExitStack() as stack:
            if self._serves_waits():
                failed = unserved_failure(client, job_id)
                stack.enter_context(_Wait(self, tasks, queues, job_id, failed).installed())
            yield

    @asynccontextmanager
    async def async_around_wait(
        self, tasks: TaskRegistry, queues: set[str], client: AsyncClient, job_id: int
    ) -> AsyncIterator[None]:
        with ExitStack() as stack:
            if self._serves_waits():
                failed = await async_unserved_failure(client, job_id)
                stack.enter_context(_Wait(self, tasks, queues, job_id, failed).installed())
            yield

    def run(self, drains: Drains, conn: object, goes_on: GoesOn) -> list[Run]:
        """Run the drains, and return their runs."""
        runs: list[Run] = []
        for tasks, names in drains:
            options = self.skipping, False, conn, names
            with _calls(tasks._clients.sync, tasks, None, *options) as calls:
                worker, give_back = calls.worker, _borrow(calls.worker)
                try:
                    while True:
                        if calls.run_next():
                            continue
                        if not goes_on(worker):
                            break
                        time.sleep(POLL_INTERVAL)
                finally:
                    give_back()
            runs += worker.runs
        return runs

    async def async_run(self, drains: Drains, conn: object, goes_on: GoesOn) -> list[Run]:
        """The asyncio version of `run`."""
        runs: list[Run] = []
        for tasks, names in drains:
            options = self.skipping, False, conn, names
            async with _async_calls(tasks._clients.async_, tasks, None, *options) as calls:
                worker, give_back = calls.worker, _borrow(calls.worker)
                try:
                    while True:
                        if await calls.async_run_next():
                            continue
                        if not await run_in(worker.transaction, partial(goes_on, worker)):
                            break
                        await asyncio.sleep(POLL_INTERVAL)
                finally:
                    await run_in(worker.transaction, give_back)
            runs += worker.runs
        return runs

    def _serves_waits(self) -> bool:
        """Return whether a wait may run jobs. Handlers and `drain_on_wait` have their own hooks."""
        return self.enabled and current_hook() is None

    def _raise_first(self, runs: list[Run]) -> None:
        new = {run.job.job_id for run in runs if self.reraise and run.job.attempt == 1}
        for run in runs:
            error = run.exception if run.job.job_id in new else None
            if error is not None and not consists_of(error, *OUTCOMES):
                raise error

    def _leaves_jobs(self, tasks: TaskRegistry, queues: set[str]) -> bool:
        """Return whether the enqueue runs no job itself. An enclosing one is told to run them."""
        if (pending := _pending.get(None)) is not None:
            pending.setdefault(tasks, set()).update(queues)
            return True
        in_handler = wait_hook.get(None) is not None
        # While Django migrates the test database, tables and queues are still missing.
        migrating = getattr(tasks._clients._given[0], "_is_migrating", False)
        return not self.enabled or in_handler or migrating


def _add_inserted(job_ids: list[int], rows: Iterable[Any]) -> None:
    job_ids.extend(row.job_id for row in rows if row.outcome == "inserted")


def _borrow(worker: InlineWorker) -> Callable[[], None]:
    """Return the function that gives the caller its transaction back after a drain."""
    if worker.transaction is None:
        return lambda: None
    log.info(
        "eager mode runs jobs before the caller's commit; a task's other connections do not see the"
        " caller's rows, and the caller's rollback does not undo their work"
    )
    return worker.transaction.borrow()


class _Wait:
    """The `WaitHook` of one call of `result`. If a job has `failed`, it drains after each poll.

    A wait with a timeout only names the error, because its caller may expect `WaitTimeout`.
    Any other wait is left alone, because a test may end it through a worker or another thread.
    """

    def __init__(
        self,
        mode: _Eager,
        tasks: TaskRegistry,
        queues: set[str],
        job_id: int,
        failed: JobState | None,
    ) -> None:
        self._mode, self._tasks, self._queues = mode, tasks, set(queues)
        self._awaited = AwaitedJob(job_id)
        self._warns_at = time.monotonic() + STALL_AFTER
        self.runs_jobs = failed is not None
        if failed is not None:
            self._queues.add(failed.queue)
            error = (failed.last_error or "").partition("\n")[0]
            self.timeout_hint = (
                "Run retries at once with eager(with_scheduled=True)."
                f" Job {failed.job_id} has failed with {error}"
            )

    @contextmanager
    def installed(self) -> Iterator[None]:
        """Apply to the waits of this context until the block ends."""
        token = wait_hook.set(self)
        try:
            yield
        finally:
            wait_hook.reset(token)

    def polled(self, job_id: int, has_timeout: bool) -> bool:
        self._warn_if_long(job_id)
        if has_timeout or not self._takes_turn():
            return False
        with _turn.held({self._tasks: self._queues}) as drains:
            return bool(self._mode.run(drains, None, self._awaited.advance))

    async def async_polled(self, job_id: int, has_timeout: bool) -> bool:
        self._warn_if_long(job_id)
        if has_timeout or not self._takes_turn():
            return False
        with _turn.held({self._tasks: self._queues}) as drains:
            return bool(await self._mode.async_run(drains, None, self._awaited.advance))

    def _warn_if_long(self, job_id: int) -> None:
        if time.monotonic() >= self._warns_at:
            self._warns_at = math.inf
            log.warning(
                "result() is still waiting for job %d in eager mode; call drain after a signal, and"
                " skip delays with eager(with_scheduled=True)",
                job_id,
            )

    def _takes_turn(self) -> bool:
        with suppress(Stalled):  # the drain of another thread may be running the awaited job
            return self.runs_jobs and _turn.take()
        return False


class _Turn:
    """Admits one eager enqueue at a time, because a drain redirects the calls of all threads."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._taken_at: float | None = None

    def take(self) -> bool:
        """Take the turn if it is free, and return whether it was."""
        with self._lock:
            if self._taken_at is None:
                self._taken_at = time.monotonic()
                return True
            if time.monotonic() - self._taken_at < STALL_AFTER:
                return False
        raise Stalled(
            f"another eager enqueue has run for {STALL_AFTER:g} s; if its task waits for this"
            " thread, start the thread with contextvars.copy_context().run"
        )

    @contextmanager
    def held(self, pending: Pending) -> Iterator[Drains]:
        """Yield the drains that must follow the enqueue, and then end the turn."""
        token = _pending.set(pending)
        try:
            yield _drains(pending)
        finally:
            self._taken_at = None
            _pending.reset(token)


_turn = _Turn()


def _drains(pending: Pending) -> Drains:
    """Yield the tasks and the queues of each drain, whose handlers may add to `pending`."""
    while pending:
        tasks = next(iter(pending))
        queues = {*tasks.queues, *pending[tasks]}
        yield tasks, sorted(queues)
        if pending[tasks] <= queues:
            del pending[tasks]
