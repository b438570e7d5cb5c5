"""The decorators that register tasks."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any, overload
from uuid import UUID

from ..tasks import Tasks
from . import _current, _unsupported, result
from ._definition import define
from ._task import Task


class App:
    """Adds tasks in the style of Celery to a `Tasks` object, whose workers run them.

    `queues` lists the queues that only calls name, so that workers create and serve them.
    """

    __slots__ = ("_tasks",)  # assigning one of Celery's settings must fail

    def __init__(self, tasks: Tasks, *, queues: Iterable[str] = ()) -> None:
        if not isinstance(tasks, Tasks):
            raise TypeError(f"tasks must be pgq_sql.tasks.Tasks, not {type(tasks).__name__}")
        if isinstance(queues, str):
            raise TypeError("queues must be a list of names, not str")
        self._tasks = tasks
        for queue in set(queues):
            # Workers serve the queues that have a task.
            tasks.task(f"pgq_sql.celery.serve.{queue}", queue=queue)(lambda: None)
        _current.use(tasks)

    @overload
    def task(self, function: Callable[..., Any], /, **options: Any) -> Task: ...
    @overload
    def task(self, /, **options: Any) -> Callable[[Callable[..., Any]], Task]: ...
    def task(self, function: Callable[..., Any] | None = None, /, **options: Any) -> Any:
        """Register a function, as `@app.task` or `@app.task(...)`.

        The options are `bind`, `base` and the attributes of `Task`. Others raise TypeError.
        """
        if function is None:
            return partial(self.task, **options)
        task = define(function, **options)
        task._own_tasks = self._tasks
        task._register(self._tasks)
        return task

    def AsyncResult(self, task_id: str | UUID) -> result.AsyncResult:  # noqa: N802
        """Return the handle for an id."""
        handle = result.AsyncResult(task_id)
        handle._tasks = self._tasks
        return handle

    if not TYPE_CHECKING:

        def __getattr__(self, name):
            raise AttributeError(_unsupported.message(name))


@overload
def shared_task(function: Callable[..., Any], /, **options: Any) -> Task: ...
@overload
def shared_task(**options: Any) -> Callable[[Callable[..., Any]], Task]: ...
def shared_task(function: Callable[..., Any] | None = None, /, **options: Any) -> Any:
    """Like `App.task`, for the latest `App`, which may be created later, or else for Django."""
    if function is None:
        return partial(shared_task, **options)
    task = define(function, **options)
    _current.share(task.name, task._register)
    return task
