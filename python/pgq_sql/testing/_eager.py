"""Follows each enqueue of a task with a drain."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import AbstractContextManager, ExitStack, asynccontextmanager, contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import TypeAlias

from .._addon_support._task_registry import TaskRegistry, enqueue_hooks
from ..client._internal import wait_hook
from ..worker._inline import consists_of
from ._calls import STALL_AFTER
from ._drain import _async_calls, _calls
from ._inline import OUTCOMES, Run, Stalled
from ._skipping import Skipping

POLL_INTERVAL = 0.005

Pending: TypeAlias = dict[TaskRegistry, set[str]]
"""The queues to which the tasks of each registry have added jobs."""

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
    def around(self, tasks: TaskRegistry, queues: set[str], conn: object) -> Iterator[None]:
        if self._leaves_jobs(tasks, queues):
            yield
            return
        while not _turn.take():
            time.sleep(POLL_INTERVAL)
        runs: list[Run] = []
        with _turn.held({tasks: queues}) as drains:
            yield
            for one, names in drains:
                options = self.skipping, False, conn, names
                with _calls(one._clients.sync, one, None, *options) as calls:
                    while calls.run_next():
                        pass
                runs += calls.worker.runs
        self._raise_first(runs)

    @asynccontextmanager
    async def async_around(
        self, tasks: TaskRegistry, queues: set[str], conn: object
    ) -> AsyncIterator[None]:
        if self._leaves_jobs(tasks, queues):
            yield
            return
        while not _turn.take():
            await asyncio.sleep(POLL_INTERVAL)
        runs: list[Run] = []
        with _turn.held({tasks: queues}) as drains:
            yield
            for one, names in drains:
                options = self.skipping, False, conn, names
                async with _async_calls(one._clients.async_, one, None, *options) as calls:
                    while await calls.async_run_next():
                        pass
                runs += calls.worker.runs
        self._raise_first(runs)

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
    def held(self, pending: Pending) -> Iterator[Iterator[tuple[TaskRegistry, list[str]]]]:
        """Yield the drains that must follow the enqueue, and then end the turn."""
        token = _pending.set(pending)
        try:
            yield _drains(pending)
        finally:
            self._taken_at = None
            _pending.reset(token)


_turn = _Turn()


def _drains(pending: Pending) -> Iterator[tuple[TaskRegistry, list[str]]]:
    """Yield the tasks and the queues of each drain, whose handlers may add to `pending`."""
    while pending:
        tasks = next(iter(pending))
        queues = {*tasks.queues, *pending[tasks]}
        yield tasks, sorted(queues)
        if pending[tasks] <= queues:
            del pending[tasks]
