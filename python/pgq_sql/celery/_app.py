"""The decorators that register tasks."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from pkgutil import resolve_name
from typing import TYPE_CHECKING, Any, overload
from uuid import UUID

from ..tasks import Tasks
from . import _current, _task, _unsupported, result
from ._definition import checked_base, define, register


class App:
    """Adds tasks in the style of Celery to a `Tasks` object, whose workers run them.

    `queues` lists the queues that only calls name, so that workers create and serve them.
    A call warns about any other queue. `task_cls` sets the attribute `Task`.
    """

    # Assigning one of Celery's settings must fail.
    __slots__ = ("_base", "_defined", "_tasks")

    def __init__(
        self,
        tasks: Tasks,
        *,
        queues: Iterable[str] = (),
        task_cls: type[_task.Task] | str | None = None,
    ) -> None:
        if not isinstance(tasks, Tasks):
            raise TypeError(f"tasks must be pgq_sql.tasks.Tasks, not {type(tasks).__name__}")
        if isinstance(queues, str):
            raise TypeError("queues must be a list of names, not str")
        self._tasks = tasks
        self._base = _task.Task if task_cls is None else _class_or_path("task_cls", task_cls)
        self._defined: list[_task.Task] = []
        for queue in set(queues):
            # Workers serve the queues that have a task.
            tasks.task(f"pgq_sql.celery.serve.{queue}", queue=queue)(lambda: None)
        _current.use(tasks, None if task_cls is None else self._default_base)

    @property
    def Task(self) -> type[_task.Task]:  # noqa: N802
        """The base class of the tasks that have no `base=`, including the shared ones.

        Assign a subclass of `pgq_sql.celery.Task`, or its path, such as `"shop.base:Task"`.
        Raises InvalidState if that would change a registered task's `queue` or `time_limit`.
        """
        return self._default_base()

    @Task.setter
    def Task(self, base: type[_task.Task] | str) -> None:  # noqa: N802
        self._base = _class_or_path("app.Task", base)
        for task in self._defined:
            register(task, self._tasks, self._default_base)
        if _current.is_current(self._tasks):
            _current.use(self._tasks, self._default_base)

    def _default_base(self) -> type[_task.Task]:
        """Import the class only when a task needs it, because its module may import this `App`."""
        if isinstance(self._base, str):
            self._base = checked_base(self._base, resolve_name(self._base))
        return self._base

    @overload
    def task(self, function: Callable[..., Any], /, **options: Any) -> _task.Task: ...
    @overload
    def task(self, /, **options: Any) -> Callable[[Callable[..., Any]], _task.Task]: ...
    def task(self, function: Callable[..., Any] | None = None, /, **options: Any) -> Any:
        """Register a function, as `@app.task` or `@app.task(...)`.

        The options are `name`, `bind`, `base`, `queue` (by default `default`), `expires`,
        `time_limit`, `ignore_result`, `max_retries`, `default_retry_delay`, `autoretry_for`,
        `dont_autoretry_for`, `retry_kwargs`, `retry_backoff`, `retry_backoff_max`, `retry_jitter`,
        the hooks and the base class's attributes.

        `serializer="json"`, `acks_late`, `acks_on_failure_or_timeout`, `reject_on_worker_lost`,
        `track_started` and `typing` are always in effect. Other options raise TypeError.
        """
        if function is None:
            return partial(self.task, **options)
        task = define(function, self._default_base, **options)
        task._own_tasks = self._tasks
        task._register(self._tasks)
        self._defined.append(task)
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
def shared_task(function: Callable[..., Any], /, **options: Any) -> _task.Task: ...
@overload
def shared_task(**options: Any) -> Callable[[Callable[..., Any]], _task.Task]: ...
def shared_task(function: Callable[..., Any] | None = None, /, **options: Any) -> Any:
    """Like `App.task`, for the latest `App`, which may be created later, or else for Django.

    Every later `App` also gets the task, and calls enqueue through the latest one.
    """
    if function is None:
        return partial(shared_task, **options)
    task = define(function, _current.default_base(), **options)
    _current.share(task.name, partial(register, task))
    return task


def _class_or_path(name: str, base: object) -> type[_task.Task] | str:
    return base if isinstance(base, str) else checked_base(name, base)
