"""Turns a function and its options into a task."""

import inspect
import sys
from collections.abc import Callable
from pathlib import Path
from types import MethodType
from typing import Any

from .. import InvalidState
from ..tasks import Tasks
from . import _unsupported
from ._base import Options
from ._task import Task

_RETRY_KEYWORDS = inspect.signature(Task.retry).parameters.keys() - {"self", "exc", "options"}


def define(
    function: Callable[..., Any],
    default_base: Callable[[], type[Task]] | None,
    /,
    *,
    base: type[Task] | None = None,
    bind: bool = False,
    **options: Any,
) -> Task:
    """Return a task that no registry has yet. Raises TypeError for what is not supported."""
    if not callable(function):
        raise TypeError(f"a task must be a function, not {type(function).__name__}; pass name=")
    if inspect.iscoroutinefunction(function) or inspect.isgeneratorfunction(function):
        raise TypeError(_unsupported.message("coroutine functions and generators"))
    has_own_base = base is not None
    if base is None:
        base = default_base() if default_base else Task
    checked_base("base", base)
    # An option may also set a hook, or an attribute that the base class declares.
    _unsupported.reject_options({key: options[key] for key in options if not hasattr(base, key)})

    attributes = {
        **options,
        "name": options.get("name") or f"{_module_name(function)}.{function.__name__}",
        "run": Task.run,  # the function replaces a `run` of the base class
        "__module__": function.__module__,
        "__doc__": function.__doc__,
    }
    task: Task = type(function.__name__, (base,), attributes)()
    _check_options(task)
    task._registered = {}
    task._definition, task._default_base = attributes, None if has_own_base else base
    task._function = MethodType(function, task) if bind else function
    vars(task).update(
        __name__=function.__name__, __qualname__=function.__qualname__, __wrapped__=task._function
    )
    # A decorator may supply arguments, so only its own signature can reject a call.
    task._signature = _signature(task._function, follow_wrapped=False)
    inner = _signature(task._function)
    task._inner_signature = inner if hasattr(function, "__wrapped__") else None
    task._positional = [
        one.name
        for one in inner.parameters.values()
        if one.kind in (one.POSITIONAL_ONLY, one.POSITIONAL_OR_KEYWORD)
    ]
    return task


def register(task: Task, tasks: Tasks, default_base: Callable[[], type[Task]] | None) -> None:
    """Give a task the default base class of a registry's `App`, and add it to the registry."""
    # Without a default of its own, a later App must not take the hooks from a shared task.
    if task._default_base is not None and default_base and task._default_base is not default_base():
        _change_base(task, tasks, default_base())
    task._register(tasks)


def checked_base(name: str, base: object) -> type[Task]:
    """Return a base class, or raise TypeError."""
    if not (isinstance(base, type) and issubclass(base, Task)):
        raise TypeError(f"{name} must be a subclass of pgq_sql.celery.Task")
    return base


def _change_base(task: Task, tasks: Tasks, base: type[Task]) -> None:
    """The object must stay the same, because the application has already imported it."""
    changed: type[Task] = type(type(task).__name__, (base,), task._definition)
    _check_options(changed)
    # The registry has taken these two options, and cannot change them.
    if tasks in task._registered:
        for name in ("queue", "time_limit"):
            if getattr(changed, name) != getattr(type(task), name):
                raise InvalidState(
                    f"the base class cannot change the {name} of task {task.name}, which is"
                    " already registered",
                    hint="Create the App with task_cls= before you import the tasks.",
                )
    task.__class__, task._default_base = changed, base
    changed.__init__(task)


def _check_options(task: Options | type[Options]) -> None:
    names = *_unsupported.ATTRIBUTES, *_unsupported.ALREADY_SO
    _unsupported.reject_options({name: getattr(task, name, None) for name in names})
    _unsupported.reject_options(
        {key: one for key, one in task.retry_kwargs.items() if key not in _RETRY_KEYWORDS}
    )
    for name in ("autoretry_for", "dont_autoretry_for"):
        if not isinstance(getattr(task, name), tuple | list | set):
            raise TypeError(f"{name} must be a tuple of exception classes")


def _module_name(function: Callable[..., Any]) -> str:
    """Return the name under which a worker imports the module, even if it runs as a script."""
    if function.__module__ not in ("__main__", "__mp_main__"):
        return function.__module__
    main = sys.modules[function.__module__]
    return main.__spec__.name if main.__spec__ else Path(getattr(main, "__file__", "__main__")).stem


def _signature(function: Callable[..., Any], **options: Any) -> inspect.Signature:
    if sys.version_info >= (3, 14):
        from annotationlib import Format

        options["annotation_format"] = Format.FORWARDREF  # an annotation may be undefined
    return inspect.signature(function, **options)
