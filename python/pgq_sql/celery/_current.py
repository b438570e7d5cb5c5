"""The registry that `shared_task` and `AsyncResult` use."""

from collections.abc import Callable
from typing import Any

from .. import InvalidState
from ..tasks import Tasks
from . import _django

DefaultBase = Callable[[], Any] | None
"""Returns the default base class of an `App`, which it may have to import."""

_tasks: Tasks | None = None
_default_base: DefaultBase = None
_shared: dict[str, Callable[[Tasks, DefaultBase], None]] = {}
"""The function that registers each shared task, by the task's name."""


def use(tasks: Tasks, base: DefaultBase = None) -> None:
    """Make a registry the current one, and add the shared tasks to it."""
    global _tasks, _default_base
    _tasks, _default_base = tasks, base
    for register in list(_shared.values()):  # the import of `base` may add tasks
        register(tasks, base)


def is_current(tasks: Tasks) -> bool:
    """Return whether shared tasks use this registry."""
    return tasks is _tasks


def default_base() -> DefaultBase:
    """Return the default base class of the latest `App`, if there is one."""
    return None if _find() is None else _default_base


def share(name: str, register: Callable[[Tasks, DefaultBase], None]) -> None:
    """Add a task to the current registry, if there is one, and to each later one."""
    if (tasks := _find()) is not None:
        register(tasks, _default_base)
    elif name in _shared:
        raise InvalidState(f"task {name} is already registered", hint="Pass another name=.")
    _shared[name] = register


def require() -> Tasks:
    """Return the registry of the latest `App`, or else Django's."""
    if (tasks := _find()) is None:
        raise InvalidState(
            "no App exists",
            hint='Create App(tasks) first, or add "pgq_sql.django" to INSTALLED_APPS.',
        )
    return tasks


def _find() -> Tasks | None:
    if _tasks is None and (installed := _django.installed_tasks()) is not None:
        use(installed)
    return _tasks
