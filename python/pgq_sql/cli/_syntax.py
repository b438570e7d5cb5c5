"""The command classes that give all commands the same help and the same ways to name a queue."""

from copy import copy
from typing import Any, NamedTuple, cast

import typer
from typer.core import TyperCommand, TyperGroup

from .._db._dsn_errors import has_password
from ._help_panels import in_panels
from ._output.messages import STRAY_DSN
from ._repeated_options import reject_repeated

QUEUE_ARGUMENTS = ("queue", "queues")
"""The names of the arguments for which a command also gets the option `--queue`."""
QUEUE_OPTION = "queue_option"
"""The name of that option."""

UsageError = cast("type[typer.BadParameter]", typer.BadParameter.__base__)
"""The base class of all usage errors, which typer does not export."""


def _without_flag_types(parameters: list[Any]) -> list[Any]:
    """Keep Typer from printing `<bool>` after a flag, which takes no value."""
    for parameter in parameters:
        if getattr(parameter, "is_flag", False):
            parameter.metavar = ""
    return parameters


class _Words(NamedTuple):
    options: list[str]
    arguments: list[str]
    values: dict[str, list[object]]
    """All values of each option, by its name. Typer reports only the last one."""


def _split(parameters: list[Any], args: list[str]) -> _Words | None:
    """Separate options from arguments. Return None if an option is unknown or lacks its value."""
    declared = {flag: one for one in parameters for flag in (*one.opts, *one.secondary_opts)}
    words, rest = _Words([], [], {}), iter(args)
    for word in rest:
        if word in ("-", "--") or not word.startswith("-"):
            words.arguments.extend(rest if word == "--" else [word])
            continue
        words.options.append(word)
        for flag, value in _flags(word):
            if (option := declared.get(flag)) is None:
                return None
            values = words.values.setdefault(option.name, [])
            if option.is_flag:
                values.append(flag in option.opts)
                continue
            if value is None:
                if (value := next(rest, None)) is None:
                    return None
                words.options.append(value)
            values.append(value)
            break
    return words


def _flags(word: str) -> list[tuple[str, str | None]]:
    """Return the possible flags in `--queue=a` or `-yqa`, each with the text that follows it."""
    if word.startswith("--"):
        flag, equals, value = word.partition("=")
        return [(flag, value if equals else None)]
    return [(f"-{word[at]}", word[at + 1 :] or None) for at in range(1, len(word))]


class Group(TyperGroup):
    """A command that has subcommands."""

    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        """Find a subcommand. Typer's error for an unknown one would quote a password."""
        if has_password(args[0]) and not ctx.resilient_parsing:
            raise typer.BadParameter(STRAY_DSN, ctx)
        return super().resolve_command(ctx, args)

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

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse the arguments. Typer's error for a rejected one would quote a password."""
        words = _split(self.get_params(ctx), args)
        try:
            return self._parse(ctx, args, words)
        except UsageError as error:
            if not words or not any(map(has_password, self._rejected(words, error))):
                raise
        raise typer.BadParameter(STRAY_DSN, ctx)

    def _rejected(self, words: _Words, error: Exception) -> list[str]:
        """Return the arguments that a usage error can be about."""
        declared = self._arguments()
        if isinstance(error, typer.BadParameter):
            return words.arguments[declared.index(error.param) :] if error.param in declared else []
        return words.arguments[len(declared) :]

    def _parse(self, ctx: Any, args: list[str], words: _Words | None) -> list[str]:
        """Reject repeated filters, and pass the queue to the parameter that is declared for it."""
        if words:
            if not ctx.resilient_parsing:
                reject_repeated(self, ctx, words.values)
            if QUEUE_OPTION in words.values:
                return self._parse_with_queue_option(ctx, args, words)
            if self._has_queue_in_place_of_ids(words):
                args = [*words.options, "--queue", *words.arguments]
        return super().parse_args(ctx, args)

    def _parse_with_queue_option(self, ctx: Any, args: list[str], words: _Words) -> list[str]:
        """Parse the other arguments, and give the value of `--queue` to the argument QUEUE."""
        (argument,) = (one for one in self.params if one.name in QUEUE_ARGUMENTS)
        reduced = copy(self)
        reduced.params = [one for one in self.params if one is not argument]
        names = words.values[QUEUE_OPTION]
        if not ctx.resilient_parsing:
            if len(words.arguments) > len(reduced._arguments()):
                raise typer.BadParameter("cannot be combined with QUEUE", ctx, None, "--queue")
            if argument.nargs == 1 and len(set(names)) > 1:
                raise typer.BadParameter("can have only one value", ctx, None, "--queue")
        extra = TyperCommand.parse_args(reduced, ctx, args)
        parsed = ctx.params.pop(QUEUE_OPTION)
        ctx.params[argument.name] = names[0] if argument.nargs == 1 else parsed
        ctx.set_parameter_source(argument.name, ctx.get_parameter_source(QUEUE_OPTION))
        return extra

    def _has_queue_in_place_of_ids(self, words: _Words) -> bool:
        """In a command that takes ids or a filter, a single name is the filter's queue."""
        return (
            any(one.metavar == "ID" and one.nargs == -1 for one in self._arguments())
            and any(one.name == "queue" for one in self.params)
            and "queue" not in words.values
            and len(words.arguments) == 1
            and words.arguments[0][:1].isalpha()  # 12a or 1-5 is more likely a mistyped id
        )

    def _arguments(self) -> list[Any]:
        return [one for one in self.params if one.param_type_name == "argument"]
