"""Commits a task's ORM writes together with the ack of its job."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from contextvars import ContextVar
from functools import partial, wraps
from typing import ParamSpec, TypeVar, overload
from weakref import WeakSet

from django.db import connections, transaction

from .._text._task_names import task_name
from ..errors import InvalidState
from ..worker._job._consumers import is_coroutine_function
from . import _settings
from ._registry import tasks
from ._test_isolation import opened_by_test

P = ParamSpec("P")
R = TypeVar("R")

_open_for: ContextVar[object] = ContextVar("pgq_sql.atomic_ack", default=None)
"""The job that an enclosing block will ack."""
_wrappers: WeakSet[Callable[..., object]] = WeakSet()


@overload
def atomic_ack() -> AbstractContextManager[None]: ...
@overload
def atomic_ack(function: Callable[P, R], /) -> Callable[P, R]: ...
def atomic_ack(function: Callable[P, R] | None = None, /) -> object:
    """Like `transaction.atomic`, but the transaction also acks the running job.

    If the lease is lost, the transaction rolls back and raises LeaseLost. The decorator stores the
    function's return value as the job's result; a `with` block stores none. If no job is running,
    or another task calls a decorated task directly, this is an ordinary atomic block.
    """
    if function is None:
        return _Block()
    if not (inspect.isfunction(function) or inspect.ismethod(function)):
        raise TypeError(
            f"atomic_ack requires a function, not {type(function).__name__};"
            " write it below the task's decorator"
        )
    generators = inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function)
    if generators or is_coroutine_function(function):
        raise TypeError(
            f"atomic_ack requires a synchronous function, and {function.__qualname__} is not;"
            " a coroutine can call one with sync_to_async"
        )

    @wraps(function)
    def in_transaction(*args: P.args, **kwargs: P.kwargs) -> R:
        with _transaction(_job_of(function)) as returned:
            returned.append(value := function(*args, **kwargs))
            return value  # type: ignore[no-any-return]

    _wrappers.add(in_transaction)
    return in_transaction


def without_atomic_ack(function: Callable[..., object]) -> Callable[..., object]:
    """Return the function to which the decorator passes its arguments, if it is the outermost."""
    unwrapped: Callable[..., object] = inspect.unwrap(function, stop=lambda f: f not in _wrappers)
    return unwrapped


class _Block(ExitStack):
    """The value of `atomic_ack()`, which is also a decorator, as that of `atomic()` is."""

    def __enter__(self) -> None:  # type: ignore[override]
        self.enter_context(_transaction(_running_work()))

    def __call__(self, function: Callable[P, R]) -> Callable[P, R]:
        return atomic_ack(function)


def _running_work() -> object:
    """Return the job or batch of the running handler, or None."""
    from ..worker._job._held_job import current_work

    return current_work.get(None)


def _job_of(function: Callable[..., object]) -> object:
    """Return the running job, unless the function is a task and the job is for another one."""
    job, original = _running_work(), inspect.unwrap(function)
    names = [name for name, task in tasks._tasks.copy().items() if task._original is original]
    return None if names and task_name(getattr(job, "headers", None)) not in names else job


@contextmanager
def _transaction(job: object) -> Iterator[list[object]]:
    """Run the block and the ack in one transaction. The block may append its return value."""
    alias = _settings.alias()
    atomic = partial(transaction.atomic, using=alias)
    returned: list[object] = []
    if job is None or job is _open_for.get():
        with atomic():
            yield returned
        return
    # A project that only enqueues does not get here.
    from ..worker import AsyncRunningJob, RunningJob
    from ..worker._internal import FrameworkAck

    if not isinstance(job, RunningJob | AsyncRunningJob):
        raise InvalidState("atomic_ack cannot ack a batch", hint="Use Batch.transaction().")
    if job._claim.is_acked:
        raise InvalidState(
            "the job is already acked", hint="Use atomic_ack once, as the last step."
        )
    connection = connections[alias]
    _settings.require_postgresql(connection)
    ack = FrameworkAck(job, connection)
    with ExitStack() as stack:
        stack.callback(_open_for.reset, _open_for.set(job))
        with atomic():
            # It precedes the task's callbacks, which may raise after the commit.
            transaction.on_commit(ack.committed, using=alias)
            # Unlike a query, SHOW does not take the transaction's snapshot.
            with connection.cursor() as cursor:
                cursor.execute("show transaction_isolation")
                if cursor.fetchone() != ("read committed",):
                    stack.enter_context(ack.one_snapshot())
            yield returned
            ack.send(*returned)
    if (by_test := opened_by_test(connection)) and all(by_test):
        ack.committed()  # as it would be in a worker
