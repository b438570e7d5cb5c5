"""Makes a job dead if its task has enqueued on the default connection without a commit.

A commit by the worker would include unrelated writes, and a retry would only repeat the work.
The check has two parts. The inner one accepts the transactions that the task has ended itself,
also by a rollback. The outer one requires that the middleware has committed the others.
"""

from __future__ import annotations

import inspect
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from functools import partial
from typing import Any

from .._db._default_writes import DefaultWrites, default_writes
from ..client._internal import autocommitting, database_of
from ..errors import InvalidState
from ..worker import RunningJob
from ..worker._internal import is_success, resolved, run_blocking
from ..worker._job._held_job import HeldJob, context_of
from ._bridge import run_in_loop
from ._clients import Clients
from ._task import Registry

Handler = Callable[[Any], Any]

_STATUSES = """select id, pg_catalog.pg_xact_status(id::xid8)
from pg_catalog.unnest(pg_catalog.string_to_array(%(ids)s::text, ',')) id"""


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
    """Add the outer part of the check."""
    if registry._clients.current is None:
        return handler
    hint = "Commit in the task or in a middleware, or enqueue with using(autocommit=True)."

    def call(job: HeldJob) -> object:
        with _recording(clients := registry._clients, job):
            if is_success(result := handler(job)):
                run_blocking(_require_committed(clients, job, "the task", hint))
            return result

    async def async_call(job: HeldJob) -> object:
        with _recording(clients := registry._clients, job):
            if is_success(result := await handler(job)):
                await _require_committed(clients, job, "the task", hint)
            return result

    return async_call if is_async else call


@asynccontextmanager
async def _around_step(clients: Clients, job: HeldJob, name: str) -> AsyncIterator[None]:
    """A replay skips a saved step, so a later commit could come too late."""
    with _recording(clients, job):
        yield
        await _forget_ended(clients, job)
        hint = "Commit in the step, or pass the connection to the step as conn."
        try:
            await _require_committed(clients, job, f"step {name!r}", hint)
        except InvalidState as error:
            assert job._state.steps is not None
            job._state.steps.permanent.append(error)  # the step's own attempts do not apply
            raise


@contextmanager
def _recording(clients: Clients, job: HeldJob) -> Iterator[None]:
    writes = None
    # A test's transaction may never commit.
    if clients.current is not None and context_of(job).savepoints is None:
        writes = DefaultWrites(clients.current)
        job._state.around_step = partial(_around_step, clients)
    token = default_writes.set(writes)
    try:
        yield
    finally:
        default_writes.reset(token)


async def _forget_ended(clients: Clients, job: HeldJob) -> None:
    if (writes := default_writes.get()) is not None:
        for key, status in (await _statuses(clients, job, writes)).items():
            if status == "committed" or (status == "aborted" and not writes.was_discarded(key)):
                del writes.owners[key]


async def _require_committed(clients: Clients, job: HeldJob, subject: str, hint: str) -> None:
    if (writes := default_writes.get()) is None:
        return
    statuses = await _statuses(clients, job, writes)
    if all(status == "committed" for status in statuses.values()):
        return
    for key, status in statuses.items():
        # The transaction holds locks, and the next job on this connection could commit it.
        if status == "in progress":
            with suppress(Exception):  # a closed connection rolls back by itself
                await _roll_back(job, writes.owners[key])
    job._state.retries = False
    raise InvalidState(
        f"{subject} did not commit the default connection, so the jobs, signals or cancels that it"
        " sent there were rolled back",
        hint=hint,
    )


async def _roll_back(job: HeldJob, owner: Any) -> None:
    # asyncpg has no method for this.
    pending = owner.rollback() if hasattr(owner, "rollback") else owner.execute("rollback")
    if inspect.isawaitable(pending) and isinstance(job, RunningJob):
        run_in_loop(pending, job.lost, lambda: True)  # the connection belongs to the tasks' loop
    else:
        await resolved(pending)


async def _statuses(clients: Clients, job: HeldJob, writes: DefaultWrites) -> dict[str, str]:
    if not writes.owners:
        return {}
    client: Any = clients.sync if isinstance(job, RunningJob) else clients.async_
    database = database_of(autocommitting(client))
    return dict(await resolved(database.query(_STATUSES, ids=",".join(writes.owners))))
