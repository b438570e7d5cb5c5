"""Rejects two values for an option that selects what a command lists or changes.

The parser keeps only the last value, so the command would select jobs that the first one excludes.
"""

from typing import Any

import typer

from ..filters import JobFilter

_SELECTING = frozenset({"queue", "letters", "topic"})
"""The options that select in every command that has them."""


def _selecting_options(command: Any) -> list[Any]:
    """Return the options that select and keep only one value."""
    single = [one for one in command.params if one.param_type_name == "option" and not one.multiple]
    # In a command that does not select by --queue, such as enqueue, --task sets a value instead.
    selects_jobs = any(one.name == "queue" for one in single)
    names = _SELECTING.union(JobFilter.__annotations__) if selects_jobs else _SELECTING
    return [one for one in single if one.name in names]


def reject_repeated(command: Any, ctx: Any, values: dict[str, list[object]]) -> None:
    """Raise a usage error if an option that selects has different values."""
    for option in _selecting_options(command):
        if len(set(values.get(option.name, ()))) > 1:
            raise typer.BadParameter("can have only one value", ctx, None, option.opts[0])
