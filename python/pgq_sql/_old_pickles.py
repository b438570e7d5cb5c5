"""Loads pickles from earlier packages, which name the private module that a public class was in."""

import sys
from collections.abc import Callable
from dataclasses import fields
from functools import cache, partial
from types import ModuleType
from typing import Any

_MOVED = {
    # Package 0.1
    "pgq_sql._consumers": ("BatchConsumer", "Consumer"),
    "pgq_sql._schedules": ("Schedule",),
    "pgq_sql._settlements": ("DeadLetter",),
    # Package 0.2
    "pgq_sql.worker._consumers": ("BatchConsumer", "Consumer"),
    "pgq_sql.worker._schedules": ("Schedule",),
    "pgq_sql.worker._settlements": ("AbandonLease", "DeadLetter"),
    # Packages 0.3 and 0.4
    "pgq_sql.worker._handlers": (),
    "pgq_sql.worker._handlers._consumers": ("BatchConsumer", "Consumer"),
    "pgq_sql.worker._handlers._held_job": ("JobWaiting", "Lost"),
    "pgq_sql.worker._handlers._settlements": (
        *("AbandonLease", "DeadLetter", "PauseGroup", "Retry", "Snooze"),
    ),
}
"""The former modules, and their public classes whose instances could be pickled and loaded."""

_LAST_SCHEDULE_FIELDS = {
    "pgq_sql._schedules": ("options",),
    "pgq_sql.worker._schedules": ("keep_done", "max_run_time", "options"),
}
"""A pickled Schedule is a list of values. The fields before these have kept their positions."""


def register(package: str, find: Callable[[str], Any]) -> None:
    """Make the former modules of a package importable. `find` returns a public class by name."""
    for name in _MOVED:
        if name.partition("._")[0] == package:
            module = sys.modules[name] = ModuleType(name)
            vars(module)["__getattr__"] = partial(_find_class, find, name)


@cache
def _find_class(find: Callable[[str], Any], module: str, name: str) -> Any:
    if name not in _MOVED[module]:
        raise AttributeError(f"module {module!r} has no attribute {name!r}")
    current = find(name)
    if name != "Schedule":
        return current
    last = _LAST_SCHEDULE_FIELDS[module]

    def set_state(self: Any, values: list[object]) -> None:
        first = [field.name for field in fields(current)][: len(values) - len(last)]
        object.__setattr__(self, "__class__", current)
        current.__init__(self, **dict(zip([*first, *last], values, strict=True)))

    # pickle creates the instance before it reads the values, so it starts as a subclass.
    return type(name, (current,), {"__slots__": (), "__setstate__": set_state})
