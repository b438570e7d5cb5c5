"""The command classes that give all commands the same help and the same ways to name a queue."""

from copy import copy
from typing import Any

import typer
from typer.core import TyperCommand, TyperGroup

from ._help_panels import in_panels
from ._repeated_options import reject_repeated

QUEUE_ARGUMENTS = ("queue", "queues")
"""The names of the arguments for which a command also gets the option `--queue`."""
QUEUE_OPTION = "queue_option"
"""The name of that option."""


def _without_flag_types(parameters: list[Any]) -> list[Any]:
    """Keep Typer from printing `<bool>` after a flag, which takes no value."""
    for parameter in parameters:
        if getattr(parameter, "is_flag", False):
            parameter.metavar = ""
    return parameters


class Group(TyperGroup):
    """A command that has subcommands."""

    def get_params(self, ctx: Any) -> list[Any]:
        """Return the parameters, including `--help`."""
        return _without_flag_types(super().get_params(ctx))


class Command(TyperCommand):
    """A command that accepts its queue both as an argument and as `--queue`."""

    def __init__(self, *arguments: Any, **settings: Any) -> None:
        super().__init__(*arguments, **settings)
        self.params = in_panels(self.params)

    def get_params(self, ctx: Any) -> list[Any]:
        """Return the parameters, including `--help`."""
        return _without_flag_types(super().get_params(ctx))

    def make_parser(self, ctx: Any) -> Any:
        """Return a parser that passes the queue to the parameter that the command declares."""
        parser: Any = super().make_parser(ctx)
        parse_as_declared = parser.parse_args

        def parse(args: list[str]) -> Any:
            values, extra, order = parse_as_declared(args.copy())
            if not ctx.resilient_parsing:
                reject_repeated(self, ctx, args)
            if QUEUE_OPTION in values:
                return self._parse_with_queue_option(ctx, args)
            self._move_queue_from_ids(values)
            return values, extra, order

        parser.parse_args = parse
        return parser

    def _parse_with_queue_option(self, ctx: Any, args: list[str]) -> Any:
        """Parse the other arguments, and give the value of `--queue` to the argument QUEUE."""
        (argument,) = (one for one in self.params if one.name in QUEUE_ARGUMENTS)
        reduced = copy(self)
        reduced.params = [one for one in self.params if one is not argument]
        values, extra, order = TyperCommand.make_parser(reduced, ctx).parse_args(args)
        names = values.pop(QUEUE_OPTION)
        if not ctx.resilient_parsing:
            if extra:
                raise typer.BadParameter("cannot be combined with QUEUE", ctx, None, "--queue")
            if argument.nargs == 1 and len(set(names)) > 1:
                raise typer.BadParameter("can have only one value", ctx, None, "--queue")
        values[argument.name] = names[0] if argument.nargs == 1 else tuple(names)
        return values, extra, order

    def _move_queue_from_ids(self, values: dict[str, Any]) -> None:
        """In a command that takes ids or a filter, read a single name as the filter's queue."""
        if "queue" in values or all(one.name != "queue" for one in self.params):
            return
        for one in self.params:
            if one.param_type_name == "argument" and one.metavar == "ID":
                words = values.get(str(one.name))
                # A word such as 12a or 1-5 is more likely a mistyped id.
                if isinstance(words, tuple) and len(words) == 1 and words[0][:1].isalpha():
                    (values["queue"],) = values.pop(str(one.name))
