"""Gives a running task its job."""

from __future__ import annotations

import sys
from contextvars import ContextVar
from dataclasses import fields
from typing import TYPE_CHECKING, Any

import pgq_sql  # its attributes import the worker on first use

from ..client._internal import running_loop
from ..errors import InvalidState
from ._clients import Clients

if TYPE_CHECKING:
    from ..worker._job._held_job import HeldJob

INHERITS = bool(getattr(sys.flags, "thread_inherit_context", False))
"""Whether a thread keeps its creator's context variables for life, as on free-threaded Python."""

running_job: ContextVar[tuple[HeldJob, Clients]] = ContextVar("pgq_sql.tasks")


def current_job() -> pgq_sql.RunningJob:
    """Return the job of the running task. Raises InvalidState if no worker called the task.

    It also works where the task's context is copied, as by `asyncio.to_thread`. Pass the job as an
    argument to other threads, and to coroutines that tasks share. On free-threaded Python, a
    pool's thread otherwise sees the job that started the thread.
    """
    job, clients = require_running()
    if isinstance(job, pgq_sql.RunningJob):
        return job
    return pgq_sql.RunningJob(**_with_client(job, clients.for_transactions(clients.sync)))


def async_current_job() -> pgq_sql.AsyncRunningJob:
    """Like `current_job`, but the job's methods that call the database are async."""
    job, clients = require_running()
    if isinstance(job, pgq_sql.AsyncRunningJob):
        return job
    return pgq_sql.AsyncRunningJob(**_with_client(job, clients.for_transactions(clients.async_)))


def require_running() -> tuple[HeldJob, Clients]:
    """Return the job of the running task, and the clients for that job's server."""
    running = running_job.get(None)
    if running is None:
        raise InvalidState("no task is running", hint="Run the task with a worker or drain().")
    job, clients = running
    if _is_outdated(job):
        raise InvalidState(
            "no task is running: the task that started this thread has ended",
            hint="Pass the job to the function that runs in the thread.",
        )
    context = getattr(job, "_context", None)
    return job, clients.at_server_of(context.client) if context else clients


def _is_outdated(job: HeldJob) -> bool:
    """Return whether the job has ended, and this thread may have only inherited it."""
    state = job._state
    if not (INHERITS and state.ended) or (state.steps and state.steps.running):
        return False
    return running_loop() is None  # a loop's calls have the variables of the code that made them


def _with_client(job: HeldJob, client: object) -> dict[str, Any]:
    from ..worker._internal import stored_field

    values = {one.name: stored_field(job, one.name) for one in fields(job)}
    return values | {"_context": values["_context"]._replace(client=client)}
