"""Creates the tasks' consumer again in a child process, where the middleware is applied anew."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from importlib import import_module
from typing import Any

from ._task import Task


def recipe(tasks: Mapping[str, Task[..., Any, Any]], is_async: bool) -> Callable[[], object]:
    """Return a function that builds the consumer from the child's own `Tasks` object."""
    modules = {name: task._consumer.handler.__module__ for name, task in tasks.items()}
    return partial(_rebuild, next(iter(tasks.values()))._registry, modules, is_async)


def _rebuild(registry: Any, modules: Mapping[str, str], is_async: bool) -> object:
    for module in modules.values():
        import_module(module)
    (consumer,) = registry._handlers(is_async, ["*"]).values()
    if missing := modules.keys() - consumer.tasks.keys():
        raise LookupError(f"task {min(missing)} is not registered when its module is imported")
    return consumer
