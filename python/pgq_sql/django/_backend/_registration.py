"""Adds Django tasks to the project's `Tasks` object, so that its workers run them."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from inspect import unwrap
from types import ModuleType
from typing import Any

from ...tasks import Task, current_job
from ...worker import Consumer
from .._discovery import import_views
from .._registry import tasks
from ._api import InvalidTask, base, task_backends
from ._backport import task_classes
from ._jobs import Codec, alias_in
from ._options import ConfiguredBackend, configured


class Registered(Task[..., Any, Any]):
    """The entry of the registry for a Django task. Its name is the task's module path."""

    def __init__(self, task: base.Task[..., Any], backend: ConfiguredBackend) -> None:
        def handler(args: object, kwargs: object) -> object:  # noqa: ARG001
            from ._running import run  # it imports the worker

            # The task gets its arguments from the result, which a signal's receiver may change.
            job = current_job()
            return run(task, self.backend_of(job.headers), job, tasks._clients.sync)

        # A worker's child process imports this module to register the task.
        handler.__module__ = task.func.__module__
        accepted = not backend.queues or task.queue_name in backend.queues
        queue = task.queue_name if accepted else min(backend.queues)
        super().__init__(tasks, task.module_path, Consumer(handler), {"queue": queue})
        self.definition, self._original = task, unwrap(task.func)
        self._backend = backend
        self._codec = Codec  # type: ignore[assignment]

    def backend_of(self, headers: object) -> ConfiguredBackend:
        """Return the backend that enqueued a job or, if the settings lack it, the task's own."""
        backends = configured()
        return backends.get(alias_in(headers)) or backends.get(self._backend.alias, self._backend)


def register(task: base.Task[..., Any], backend: ConfiguredBackend) -> Registered:
    """Return the task's entry. Add one if the function is new, as it is after a module's reload."""
    name = task.module_path
    if task.name == "<lambda>":
        raise InvalidTask("Task function must have a name, which a lambda lacks.")
    known = tasks._tasks.get(name)
    if known is not None and not isinstance(known, Registered):
        raise InvalidTask(f"A typed task already has the name {name!r}.")
    if known is None or known.definition.func is not task.func:
        known = tasks._tasks[name] = Registered(task, backend)
    return known


def find(name: str) -> Registered | None:
    """Return the entry of a Django task. The name is never imported."""
    if name not in tasks._tasks:
        FromSettings().register()
    found = tasks._tasks.get(name)
    return found if isinstance(found, Registered) else None


class FromSettings:
    """What `TASKS` adds to the registry, besides the tasks that are defined for its backends."""

    def queues(self) -> set[str]:
        """Return the backends' queues, to any of which `Task.using` can send a task."""
        return {queue for backend in configured().values() for queue in backend.queues}

    def register(self) -> None:
        """Register the tasks that views import, and those that are defined for other backends."""
        if not (backends := list(configured().values())):
            return
        import_views()
        # `Task.using` can send any task to these backends.
        if len(backends) < len(task_backends.settings):
            for task in _imported_tasks():
                if task.name != "<lambda>" and task.module_path not in tasks._tasks:
                    register(task, backends[0])


def _imported_tasks() -> Iterator[base.Task[..., Any]]:
    classes = task_classes()
    for module in sys.modules.copy().values():
        # vars() and isinstance() would load lazy modules and objects.
        if issubclass(type(module), ModuleType):
            members = object.__getattribute__(module, "__dict__").copy().values()
            yield from (one for one in members if issubclass(type(one), classes))


tasks._backends = FromSettings()
