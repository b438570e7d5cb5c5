"""Rolls the default connection back after a job, and makes a success dead that has not committed.

A commit by the worker would guess what the task means, and a retry would only repeat the work.
The check has two parts. The inner one accepts the transactions that the task has committed, or has
rolled back through SQLAlchemy. The outer one requires that the middleware has committed the others.
"""

from __future__ import annotations

import inspect
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from contextvars import ContextVar
from functools import partial
from typing import Any, NoReturn

from .._db._caller_transaction import Current, first_value, has_unflushed, is_async_conn, is_open
from .._db._default_writes import DefaultWrites, Write, default_writes
from ..client._internal import autocommitting, database_of, running_loop
from ..errors import InvalidState
from ..worker import RunningJob
from ..worker._internal import is_success, resolved, run_blocking
from ..worker._job._consumers import is_coroutine_function
from ..worker._job._held_job import HeldJob, context_of
from ._clients import Clients
from ._default_uses import Use, Uses, end_transaction
from ._task import Registry

Handler = Callable[[Any], Any]

_STATUSES = """select id, pg_catalog.pg_xact_status(id::xid8)
from pg_catalog.unnest(pg_catalog.string_to_array(%(ids)s::text, ',')) id"""
# A rollback to a savepoint keeps the transaction's id, but releases the locks of its writes.
_ID_IF_WRITTEN = """select case when id is not null and exists (
  select from pg_catalog.pg_locks l
  left join pg_catalog.pg_class c on c.oid = l.relation
  where l.pid = pg_catalog.pg_backend_pid() and l.locktype in ('relation', 'object')
    and l.mode <> 'AccessShareLock' and c.relkind is distinct from 'S'
) then id::text::bigint end from pg_catalog.pg_current_xact_id_if_assigned() id"""
_ID = "select pg_catalog.pg_current_xact_id()::text::bigint"
_FAILED = "failed"
"""Stands for the id of a transaction that is aborted or disconnected, and may have written."""

_HINT = (
    "Commit in the task or in a middleware, or enqueue with using(autocommit=True). A rollback also"
    " releases row locks. After a database error, roll back, or continue from a savepoint. To roll"
    " back an enqueue without SQLAlchemy, pass the connection with using(conn=...)."
)

_uses: ContextVar[Uses | None] = ContextVar("pgq_sql.default_uses", default=None)


def around_call(call: Callable[[], Any]) -> Callable[[], object]:
    """Look at the default connection in the task's own thread or coroutine."""
    if (uses := _uses.get()) is None:
        return call

    def run() -> object:
        with _in_task(uses):
            result = call()
        if inspect.isawaitable(result):
            return awaited(lambda: result)
        run_blocking(_after_task(uses, result, may_suspend=False))
        return result

    async def awaited(start: Callable[[], Awaitable[object]] = call) -> object:
        with _in_task(uses):
            result = await start()
        await _after_task(uses, result, may_suspend=True)
        return result

    return awaited if is_coroutine_function(call) else run


def around_task(registry: Registry, handler: Handler, is_async: bool) -> Handler:
    """Add the inner part of the check to the handler that the middleware receives."""
    if registry._clients.current is None:
        return handler

    def call(job: HeldJob) -> object:
        result = handler(job)
        run_blocking(_forget_ended(registry._clients, job))
        return result

    async def async_call(job: HeldJob) -> object:
        result = await handler(job)
        await _forget_ended(registry._clients, job)
        return result

    return async_call if is_async else call


def around_middleware(registry: Registry, handler: Handler, is_async: bool) -> Handler:
    """Add the outer part of the check, and the rollback."""
    if registry._clients.current is None:
        return handler

    def call(job: HeldJob) -> object:
        with _attempt(clients := registry._clients, job) as uses:
            try:
                if is_success(result := handler(job)) and uses:
                    run_blocking(_after_middleware(clients, uses))
                return result
            finally:
                if uses:
                    run_blocking(uses.end())

    async def async_call(job: HeldJob) -> object:
        with _attempt(clients := registry._clients, job) as uses:
            try:
                if is_success(result := await handler(job)) and uses:
                    await _after_middleware(clients, uses)
                return result
            finally:
                # Without a loop, the garbage collector is closing this coroutine.
                if uses and running_loop():
                    await uses.end()

    return async_call if is_async else call


async def before_ack(registry: Registry, job: HeldJob) -> None:
    """Check a transactional task while it can still fail, unless a middleware may commit later."""
    uses = _uses.get()
    if uses and not registry._get_middleware() and await _has_written(uses, uses.find()):
        _fail(job, "the task", "Write on the connection that the task receives as its argument.")


@asynccontextmanager
async def _around_step(
    clients: Clients, uses: Uses, job: HeldJob, name: str
) -> AsyncIterator[None]:
    """A replay skips a saved step, so a later commit could come too late."""
    steps = job._state.steps
    assert steps is not None

    async def has_written() -> bool | None:
        # Parallel steps may be using the connection.
        return None if len(steps.running) > 1 else await _has_written(uses, uses.find())

    with _recording(clients.current, job) as writes:
        was_clean = await has_written() is False  # earlier writes are repeated by a replay
        try:
            yield
        finally:
            _add_owners(uses, writes)
        await _forget_ended(clients, job)
        has_lost = was_clean and bool(await has_written())
        hint = "Commit in the step, or pass the connection to the step as conn."
        try:
            await _require_committed(clients, job, uses, f"step {name!r}", hint, has_lost)
        except InvalidState as error:
            steps.permanent.append(error)  # the step's own attempts do not apply
            raise


@contextmanager
def _attempt(clients: Clients, job: HeldJob) -> Iterator[Uses | None]:
    # A test's transaction may never commit.
    current = clients.current if context_of(job).savepoints is None else None
    token = _uses.set(uses := None if current is None else Uses(job, current))
    if uses:
        job._state.around_step = partial(_around_step, clients, uses)
    try:
        with _recording(current, job):
            yield uses
    finally:
        if uses:
            uses.close()
        _uses.reset(token)


@contextmanager
def _recording(current: Current | None, job: HeldJob) -> Iterator[DefaultWrites | None]:
    writes = None if current is None else DefaultWrites(current, lambda: job._claim.may_be_acked)
    token = default_writes.set(writes)
    try:
        yield writes
    finally:
        if writes:
            writes.listeners.close()
        default_writes.reset(token)


@contextmanager
def _in_task(uses: Uses) -> Iterator[None]:
    uses.find()  # other jobs must know that this one has the connection
    uses.in_task = True
    try:
        yield
    finally:
        uses.in_task = False
        uses.find()
        _add_owners(uses, default_writes.get())


def _add_owners(uses: Uses, writes: DefaultWrites | None) -> None:
    """Add the connections of enqueues, which other threads of the task may have made."""
    for write in list(writes.transactions.values()) if writes else ():
        uses.add(write.owner)


async def _after_task(uses: Uses, result: object, *, may_suspend: bool) -> None:
    """Record what the task has left open, because a middleware may close it without a commit."""
    use, writes = uses.find(), default_writes.get()
    if not (use and writes and is_success(result)) or (
        is_async_conn(use.owner) and not may_suspend
    ):
        return
    if not _may_inspect(uses, use) or (key := await _written(uses, use)) is None:
        return
    if key is _FAILED:
        uses.is_aborted = True
        return
    if key in writes.transactions and writes.may_be_acked() and key != writes.ack_id:
        # The job is done and can no longer fail, so only a commit keeps what it has enqueued.
        await end_transaction(use.owner, "commit")
    writes.transactions.setdefault(key, Write(use.owner)).must_commit = True


async def _after_middleware(clients: Clients, uses: Uses) -> None:
    uses.find()
    _add_owners(uses, default_writes.get())
    has_lost = uses.is_aborted
    for use in list(uses.found.values()):
        has_lost = has_lost or await _has_written(uses, use)
    await _require_committed(clients, uses.job, uses, "the task", _HINT, has_lost)


async def _has_written(uses: Uses, use: Use | None) -> bool:
    if use is None or not _may_inspect(uses, use):
        return False
    return await uses.at_owner(use, partial(_written, uses, use)) is not None


def _may_inspect(uses: Uses, use: Use) -> bool:
    return not use.is_tests and uses.is_exclusive(use)


async def _written(uses: Uses, use: Use) -> str | None:
    """Return the id of the open transaction if it has written, locked rows or unflushed changes."""
    try:
        found = await first_value(use.owner, _ID if has_unflushed(use.owner) else _ID_IF_WRITTEN)
    except TypeError:  # it is not connected to PostgreSQL
        return None
    except Exception:
        return _FAILED if uses.is_exclusive(use) or not is_open(use.owner) else None
    # A job that has begun during the query may be the one that wrote.
    return str(found) if found is not None and uses.is_exclusive(use) else None


async def _forget_ended(clients: Clients, job: HeldJob) -> None:
    if (writes := default_writes.get()) is not None:
        for key, status in await _statuses(clients, job, writes):
            is_meant = not writes.transactions[key].was_discarded()
            if status == "committed" or (status == "aborted" and is_meant):
                del writes.transactions[key]


async def _require_committed(
    clients: Clients, job: HeldJob, uses: Uses, subject: str, hint: str, has_lost: bool
) -> None:
    if (writes := default_writes.get()) is None:
        return
    for key, status in await _statuses(clients, job, writes):
        has_lost |= status != "committed"
        if status == "in progress":  # a task that catches a step's error could commit it
            await uses.roll_back(uses.add(writes.transactions[key].owner))
    if has_lost:
        _fail(job, subject, hint)


def _fail(job: HeldJob, subject: str, hint: str) -> NoReturn:
    job._state.retries = False
    raise InvalidState(
        f"{subject} did not commit the default connection, so the writes, row locks, jobs, signals"
        " or cancels that it sent there were not saved",
        hint=hint,
    )


async def _statuses(clients: Clients, job: HeldJob, writes: DefaultWrites) -> list[Any]:
    """Return the id and the status of each transaction."""
    if not (ids := ",".join(writes.transactions)):
        return []
    client: Any = clients.sync if isinstance(job, RunningJob) else clients.async_
    query = database_of(autocommitting(client)).query(_STATUSES, ids=ids)
    return list(await resolved(query))
