"""Rejects two values for an option that selects what a command lists or changes.

The parser keeps only the last value, so the command would select jobs that the first one excludes.
"""

from copy import copy
from typing import Any

import typer
from typer.core import TyperCommand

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


def reject_repeated(command: Any, ctx: Any, args: list[str]) -> None:
    """Raise a usage error if `args` give different values to an option that selects."""
    collecting = copy(command)
    collecting.params = [copy(one) for one in command.params]
    options = _selecting_options(collecting)
    for option in options:
        option.multiple = True
    values, _, _ = TyperCommand.make_parser(collecting, ctx).parse_args(args.copy())
    for option in options:
        if len(set(values.get(option.name, ()))) > 1:
            raise typer.BadParameter("can have only one value", ctx, None, option.opts[0])
