"""The registry that `shared_task` and `AsyncResult` use."""

from collections.abc import Callable

from .. import InvalidState
from ..tasks import Tasks
from . import _django

_tasks: Tasks | None = None
_shared: dict[str, Callable[[Tasks], None]] = {}
"""The function that registers each shared task, by the task's name."""


def use(tasks: Tasks) -> None:
    """Make a registry the current one, and add the shared tasks to it."""
    global _tasks
    _tasks = tasks
    for register in _shared.values():
        register(tasks)


def share(name: str, register: Callable[[Tasks], None]) -> None:
    """Add a task to the current registry, if there is one, and to each later one."""
    if (tasks := _find()) is not None:
        register(tasks)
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
