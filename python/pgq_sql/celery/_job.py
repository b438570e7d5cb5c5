"""Registers a task with the typed tasks, and collects the outcomes of eager mode."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from datetime import timedelta
from typing import Any

from .. import Consumer
from ..tasks import Task, Tasks, current_job
from ._base import BaseTask
from ._stored import Outcomes

_eager_outcomes: ContextVar[Outcomes] = ContextVar(__name__)


@contextmanager
def eager_outcomes() -> Iterator[Outcomes]:
    """Collect the outcomes of the jobs that eager mode runs during an enqueue."""
    token = _eager_outcomes.set({})
    try:
        yield _eager_outcomes.get()
    finally:
        _eager_outcomes.reset(token)


class _RetryingCrashes(Consumer[Any]):
    """Every exception of a task is final, but the crash of its child process is not."""

    def _for_crash(self) -> Consumer[Any]:
        return Consumer(self.handler)


def register(task: BaseTask, tasks: Tasks) -> Task[..., Any, Any]:
    """Register and return the typed task whose jobs run `task`."""

    def handler(*_args: Any, **_kwargs: Any) -> Any:
        from ._run import run  # it imports the worker

        return run(task, current_job(), _eager_outcomes.get({}))

    # A child process imports this module, and a reload is recognised by both names.
    handler.__module__, handler.__qualname__ = task.__module__, type(task).__name__
    consumer = _RetryingCrashes(
        handler,
        timeout=timedelta(seconds=task.time_limit) if task.time_limit else None,
        # This includes HandlerTimeout, so a task that has exceeded its limit is not repeated.
        dead_letter_on=(Exception, SystemExit),
    )
    typed = tasks.task(task.name, queue=task.queue or "default")(handler)
    typed._consumer = consumer
    return typed
