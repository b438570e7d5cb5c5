"""Commits a task's writes, its result and its ack together."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any

from .._db._json import NULL
from ..errors import InvalidState
from ..worker._internal import is_success, run_blocking
from ..worker._job._held_job import HeldJob
from ._clients import task_transaction
from ._codec import Codec
from ._commit_check import before_ack
from ._current import async_current_job, current_job, require_running
from ._definition import is_async_task
from ._task import AnyTask, TransactionalTask

Encode = Callable[[object], object]


def call_of(
    task: AnyTask, args: Sequence[object], kwargs: Mapping[str, object], encode: Encode
) -> Callable[[], object]:
    """Return a function that makes the call in a transaction, and returns the encoded result."""
    function = task._consumer.handler
    run = _async_run if is_async_task(function) else _run
    return partial(run, task, lambda conn: function(conn, *args, **kwargs), encode)


def transaction_error(task: AnyTask) -> Callable[[], InvalidState] | None:
    """Return the error for the task's own call of `job.transaction()`, if it must not make one."""
    if isinstance(task, TransactionalTask):
        return partial(
            InvalidState,
            f"task {task.name} has transactional=True, so it cannot open job.transaction()",
            hint="Use its first argument. For a savepoint, call transaction() on that connection.",
        )
    codec = task._codec()
    if isinstance(codec, Codec) and codec.promises_result:
        return partial(
            InvalidState,
            f"task {task.name} returns a result, which job.transaction() would not store; use"
            f" {task._registry._commit_with_result} instead",
            hint="If the task has no result, annotate it with -> None.",
        )
    return None


def _run(task: AnyTask, call: Callable[[object], Any], encode: Encode) -> object:
    job = current_job()
    with job.transaction() as conn:
        with _inside(task, job):
            result = _result(task, job, call(conn), encode)
        run_blocking(before_ack(task._registry, job))
        job.ack(conn=conn, result=result)
    return result


async def _async_run(task: AnyTask, call: Callable[[object], Any], encode: Encode) -> object:
    job = async_current_job()
    async with job.transaction() as conn:
        with _inside(task, job):
            result = _result(task, job, await call(conn), encode)
        await before_ack(task._registry, job)
        await job.ack(conn=conn, result=result)
    return result


@contextmanager
def _inside(task: AnyTask, job: HeldJob) -> Iterator[None]:
    """Let the tasks enqueue in the job's transaction, and reject a second one."""
    job._state.transaction_error = transaction_error(task)
    clients, state = task._registry._clients, job._state
    # The transaction of a shard cannot enqueue for the router.
    joins = require_running()[1] is clients
    # `state.conn` is None for a thread that outlives the transaction.
    token = task_transaction.set((clients, lambda: state.conn) if joins else None)
    try:
        yield
    finally:
        task_transaction.reset(token)


def _result(task: AnyTask, job: HeldJob, returned: object, encode: Encode) -> object:
    """Return the encoded result, or raise if the task has not done its work."""
    if isinstance(returned, BaseException):
        raise returned
    if (field := task._codec().result) is not None:
        returned = field.repeatable(returned)  # a generator does its work here
    if not is_success(returned):
        if inspect.iscoroutine(returned):
            returned.close()
        raise TypeError(f"the task returned {type(returned).__name__}, which is not a valid result")
    # The ack must not convert the value again. JSON null tells None from a missing result.
    for_none = NULL if task._codec().returns_value else None
    job._state.convert_result = lambda result: for_none if result is None else result
    return encode(returned)
