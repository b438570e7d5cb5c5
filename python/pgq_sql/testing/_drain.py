"""Runs jobs in the test's own thread and settles them as a worker would."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterable, Iterator
from contextlib import ExitStack, asynccontextmanager, closing, contextmanager, nullcontext
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import partial
from typing import Any

from .._addon_support._task_registry import TaskRegistry
from .._db._caller_transaction import AsyncJoinable, Current, Joinable
from .._text._warnings import remembering_caller
from ..client import AsyncClient, Client
from ..client._internal import database_of, default_wait_hooks, joining, running_on, with_database
from ..errors import InvalidArgument
from ..worker import AsyncHandlers, AsyncWorker, Handlers, Worker
from ..worker._inline import containing_exits
from ..worker._job._consumers import consumers
from ._calls import Calls, RunOnWait
from ._inline import InlineWorker, Run
from ._skipping import Skipping, WaitNames
from ._transactions import Transaction, async_find, find, for_jobs, run_in
from ._uncommitted import wait_for_commits


@dataclass(frozen=True, slots=True, repr=False)
class Drained:
    """The result of a drain: its runs in order, and their number by outcome."""

    runs: tuple[Run, ...] = ()

    @property
    def acked(self) -> int:
        """The number of runs that succeeded."""
        return self._count("acked")

    @property
    def retried(self) -> int:
        """The number of runs that failed and led to a retry."""
        return self._count("retried")

    @property
    def dead(self) -> int:
        """The number of runs that raised `DeadLetter` or failed on the job's last attempt."""
        return self._count("dead")

    @property
    def released(self) -> int:
        """The number of runs that raised any kind of `Snooze`, or will retry a step."""
        return self._count("released")

    @property
    def cancelled(self) -> int:
        """The number of runs that failed or were released after a newer job took the dedup key."""
        return self._count("cancelled")

    @property
    def waiting(self) -> int:
        """The number of runs that ended in `wait_for`, `wait_for_children` or `sleep`."""
        return self._count("waiting")

    @property
    def waits(self) -> dict[int, str]:
        """The name of the wait or sleep for the id of each job whose last run ended in one."""
        last = {run.job.job_id: run.wait for run in self.runs}
        return {job_id: name for job_id, name in last.items() if name is not None}

    @property
    def lost(self) -> int:
        """The number of runs whose lease expired, was abandoned or was ended by another session."""
        return self._count("lost")

    def _count(self, outcome: str) -> int:
        return sum(run.outcome == outcome for run in self.runs)

    def __repr__(self) -> str:
        return f"<Drained: {'; '.join(map(str, self.runs)) or 'no job was ready'}>"


def drain(
    client: Client,
    handlers: Handlers | TaskRegistry,
    *,
    limit: int | None = None,
    with_scheduled: bool = False,
    time_out: WaitNames = (),
    reraise: bool = False,
    conn: Joinable | None = None,
    queues: Iterable[str] | None = None,
) -> Drained:
    """Run jobs until none is ready, including jobs that become ready in the meantime.

    Handlers run one at a time in the calling thread, each with a copy of its context variables.
    Jobs are claimed and settled in the database as they are by a `Worker`. `limit` is the maximum
    number of runs. Without a limit, `Runaway` is raised if a job is still ready after 1000 runs.

    With `with_scheduled=True`, the next scheduled job is promoted whenever no job is ready. Retries
    then continue until the job succeeds or is dead-lettered. A timed pause of a queue, a group or a
    named limit is skipped in the same way, and so is the interval of a rate or named limit. Pauses
    without an end still apply. Without `with_scheduled`, jobs over a limit stay in the queue.

    A job that waits for a signal or sleeps is reported in the result's `waits`. `with_scheduled`
    skips sleeps, but never times out a `wait_for`. `time_out` names the waits and sleeps whose
    deadlines pass whenever no job is ready. Skipping a wait, a sleep or a rate limit requires the
    role that owns the schema. For another role, a rate limit raises `Stalled`.

    A handler's exception settles the job and is recorded in the result. With `reraise=True` it is
    then raised again, unless it is a `Retry`, `DeadLetter`, `Snooze`, `PauseGroup`, `PauseLimit` or
    `AbandonLease`. Exceptions that do not derive from `Exception`, such as KeyboardInterrupt and
    pytest's outcomes, always propagate.

    While a handler waits for another job's result, ready jobs run as in `drain_on_wait`.

    `handlers` may be a `Tasks` object, whose tasks enqueue through `client` during the drain. Its
    lifespan starts and ends with the drain.

    `queues` holds the names or patterns of the queues to drain, as in `Tasks.worker`. The default
    is those of the handlers or tasks. It omits a queue that is named only in `using(queue=...)`.

    With `conn`, the drain runs in that open transaction, and so do the calls of `client` and of the
    tasks until it ends. The default is their default connection, if that has an open transaction.
    Leases then last a day and are not renewed, and progress is stored when a handler ends. A
    failure rolls back the handler's uncommitted work since its last step. `job.transaction()` is a
    savepoint, and requires psycopg 3. `now()` does not advance.

    A drain that finds no job issues `UncommittedJobsWarning` if another transaction has uncommitted
    enqueues in its queues.
    """
    skipping = Skipping.of(with_scheduled, time_out)
    with _calls(client, handlers, limit, skipping, reraise, conn, queues) as calls:
        while calls.run_next() or _found_late(calls.worker, limit):
            pass
        return Drained(tuple(calls.worker.runs))


async def async_drain(
    client: AsyncClient,
    handlers: AsyncHandlers | TaskRegistry,
    *,
    limit: int | None = None,
    with_scheduled: bool = False,
    time_out: WaitNames = (),
    reraise: bool = False,
    conn: Joinable | AsyncJoinable | None = None,
    queues: Iterable[str] | None = None,
) -> Drained:
    """Like `drain`, for coroutine handlers, which run one at a time in the current event loop.

    The database calls between handlers block the event loop.
    """
    skipping = Skipping.of(with_scheduled, time_out)
    async with _async_calls(client, handlers, limit, skipping, reraise, conn, queues) as calls:
        while await calls.async_run_next() or await _async_found_late(calls.worker, limit):
            pass
        return Drained(tuple(calls.worker.runs))


@contextmanager
def drain_on_wait(
    client: Client,
    handlers: Handlers | TaskRegistry,
    *,
    with_scheduled: bool = False,
    time_out: WaitNames = (),
    reraise: bool = False,
    conn: Joinable | None = None,
) -> Iterator[list[Run]]:
    """Within the block, a wait for a result runs ready jobs until the awaited job has ended.

    This applies to `wait`, `result` and `async_result` in every thread. The context's value is the
    list of the runs so far. A wait without a timeout raises `Stalled` after 10 seconds in which no
    job could run. See `drain` for the arguments.
    """
    skipping = Skipping.of(with_scheduled, time_out)
    with (
        _calls(client, handlers, None, skipping, reraise, conn) as calls,
        _on_every_wait(calls),
    ):
        yield calls.worker.runs


@asynccontextmanager
async def async_drain_on_wait(
    client: AsyncClient,
    handlers: AsyncHandlers | TaskRegistry,
    *,
    with_scheduled: bool = False,
    time_out: WaitNames = (),
    reraise: bool = False,
    conn: Joinable | AsyncJoinable | None = None,
) -> AsyncIterator[list[Run]]:
    """Like `drain_on_wait`, for coroutine handlers, which run in the current event loop."""
    skipping = Skipping.of(with_scheduled, time_out)
    async with _async_calls(client, handlers, None, skipping, reraise, conn) as calls:
        with _on_every_wait(calls):
            yield calls.worker.runs


def _found_late(worker: InlineWorker, limit: int | None) -> bool:
    """Return whether jobs have just been committed, if the drain has found none."""
    return not worker.runs and limit != 0 and wait_for_commits(worker.client, worker.consumers)


async def _async_found_late(worker: InlineWorker, limit: int | None) -> bool:
    with remembering_caller():
        return await run_in(worker.transaction, partial(_found_late, worker, limit))


@contextmanager
def _on_every_wait(calls: Calls) -> Iterator[None]:
    default_wait_hooks.append(hook := RunOnWait(calls))
    try:
        yield
    finally:
        default_wait_hooks.remove(hook)


@contextmanager
def _bound(
    client: Client | AsyncClient, handlers: object, is_async: bool, queues: Iterable[str] | None
) -> Iterator[Any]:
    """Yield the handlers. If they are tasks, these enqueue through `client` within the block."""
    if not isinstance(handlers, TaskRegistry):
        yield handlers if queues is None else _selected(handlers, queues)
        return
    with nullcontext() if handlers._uses(client) else handlers.bind(client):
        yield handlers._handlers(is_async, queues)


def _selected(handlers: Any, queues: Iterable[str]) -> dict[str, Any]:
    """Return the plain handlers of these queues."""
    if isinstance(queues, str):
        raise TypeError("queues must be a list of names, not str")
    known = consumers(handlers)
    selected: dict[str, Any] = {}
    for name in queues:
        try:
            matching = [one for one in known if fnmatchcase(one, name)] or [name]
            selected |= {one: known[one] for one in matching}
        except KeyError:
            raise InvalidArgument(f"queue {name} has no handler") from None
    return selected


def _defaults(client: Client | AsyncClient, handlers: object) -> list[Current | None]:
    """Return the default connections of the tasks and of the client."""
    of_tasks = handlers._clients.current if isinstance(handlers, TaskRegistry) else None
    return [of_tasks, database_of(client).current]


@contextmanager
def _redirected(
    client: Client | AsyncClient, handlers: object, transaction: Transaction | None, given: bool
) -> Iterator[None]:
    """Run the calls of the client and the tasks in the transaction within the block."""
    with ExitStack() as stack:
        if transaction is not None:
            if isinstance(handlers, TaskRegistry):
                lend = partial(for_jobs, transaction)
                stack.enter_context(handlers._clients.in_test(transaction.current, lend, not given))
            stack.enter_context(running_on(client, transaction.current))
        elif isinstance(handlers, TaskRegistry):
            # An idle connection would keep Django's test runner from dropping the test database.
            stack.callback(handlers._clients.close_transaction_connections)
        yield


@contextmanager
def _reusing_connections(worker: Worker) -> Iterator[None]:
    """Keep the worker's connections within the block, if its client keeps none, as in Django."""
    if getattr(database_of(worker._client).source, "keep_idle", True):
        yield
        return
    database = database_of(client := joining(worker._client, None))
    database = database.through(database.connector)
    worker._client = with_database(client, database)
    with closing(database.source):
        yield


@contextmanager
def _calls(
    client: Client,
    handlers: object,
    limit: int | None,
    skipping: Skipping,
    reraise: bool,
    conn: object,
    queues: Iterable[str] | None = None,
) -> Iterator[Calls]:
    with _bound(client, handlers, is_async=False, queues=queues) as mapping:
        # This worker never runs. It validates the arguments and provides the label for the claims.
        worker = Worker(client, mapping)
        transaction = find(conn, _defaults(client, handlers))
        with (
            _reusing_connections(worker) if transaction is None else nullcontext(),
            closing(InlineWorker(worker, client, limit, skipping, reraise, transaction)) as inline,
            _redirected(client, handlers, transaction, conn is not None),
            worker._consumers.lifespan(),
        ):
            yield Calls(inline, None)


@asynccontextmanager
async def _async_calls(
    client: AsyncClient,
    handlers: object,
    limit: int | None,
    skipping: Skipping,
    reraise: bool,
    conn: object,
    queues: Iterable[str] | None = None,
) -> AsyncIterator[Calls]:
    loop = asyncio.get_running_loop()
    with _bound(client, handlers, is_async=True, queues=queues) as mapping, containing_exits(loop):
        worker = AsyncWorker(client, mapping)
        transaction = await async_find(conn, _defaults(client, handlers))
        with worker._client:
            if transaction is None:
                # Connect while the event loop is free to run the callbacks of a pool.
                await asyncio.to_thread(worker._client.check)
            inline = await run_in(
                transaction,
                partial(InlineWorker, worker, client, limit, skipping, reraise, transaction),
            )
            with closing(inline), _redirected(client, handlers, transaction, conn is not None):
                async with worker._consumers.lifespan():
                    yield Calls(inline, loop)
