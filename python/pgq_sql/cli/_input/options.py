"""Helpers that declare options, and the arguments and options that several commands share."""

import sys
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import Annotated, Any, Self

import typer

from ..._db._statements import FOREVER
from ...words import Capability
from .._output.values import single_line
from .durations import duration
from .parsers import integer, limit, one_of, size
from .timestamps import timestamp


@dataclass(frozen=True, eq=False)
class OptionGroup:
    """Marks a parameter of a command that stands for several options.

    `options` maps their names to their annotations. The parameter receives a dictionary of the
    options that were given.
    """

    options: Mapping[str, object]
    combine: Mapping[str, Callable[[list[str]], object]] = field(default_factory=dict)
    """For a repeatable option, the function that makes one value of its occurrences."""

    def without(self, *names: str) -> Self:
        """Return a group that lacks the named options."""
        kept = {name: one for name, one in self.options.items() if name not in names}
        return replace(self, options=kept)

    def value_of(self, values: Mapping[str, Any]) -> dict[str, object]:
        """Return the dictionary that the parameter receives for the options that were given."""
        return {
            name: self.combine[name](value) if name in self.combine else value
            for name, value in values.items()
        }


def duration_option(description: str) -> Any:
    """Declare an option that takes a duration."""
    return typer.Option(
        parser=duration, callback=_check_finite, metavar="DURATION", help=description
    )


def _check_finite(param: typer.CallbackParam, value: timedelta | None) -> timedelta | None:
    if value == timedelta.max and param.name not in FOREVER:
        raise typer.BadParameter("must be finite")
    return value


def interval_option(description: str, *, optional: bool = False) -> Any:
    """Declare an option that takes a positive duration or, if it is `optional`, the word off."""

    def parse(text: str) -> timedelta | None:
        if optional and text.lower() == "off":
            return None
        if not (value := duration(text)):
            raise typer.BadParameter("must be greater than 0" + (", or off" if optional else ""))
        return value

    return typer.Option(parser=parse, callback=_check_finite, metavar="DURATION", help=description)


def size_option(description: str) -> Any:
    """Declare an option that takes a number of bytes with a unit."""
    return typer.Option(parser=size, metavar="SIZE", help=description)


def timestamp_option(description: str) -> Any:
    """Declare an option that takes an ISO 8601 timestamp."""
    return typer.Option(parser=timestamp, metavar="TIMESTAMP", help=description)


def integer_option(description: str, *flags: str, minimum: int | None = None) -> Any:
    """Declare an option that takes an integer."""
    return typer.Option(*flags, parser=integer(minimum), metavar="INTEGER", help=description)


def limit_option(description: str) -> Any:
    """Declare an option that takes an integer or the word unlimited."""
    return typer.Option(parser=limit, metavar="LIMIT", help=f"{description}, or unlimited.")


def choice_option(literal: object, metavar: str, description: str, *flags: str) -> Any:
    """Declare an option that takes one of the values of a Literal type."""
    return typer.Option(*flags, parser=one_of(literal), metavar=metavar, help=description)


def id_argument(description: str) -> Any:
    """Declare an argument that takes job ids."""
    return typer.Argument(parser=integer(), metavar="ID", help=description)


Queue = Annotated[str, typer.Argument(metavar="QUEUE", help="Queue name.")]
Payload = Annotated[
    str | None,
    typer.Argument(metavar="PAYLOAD", help="A JSON value, or - to read stdin. Default: {}."),
]
Role = Annotated[str, typer.Argument(metavar="ROLE", help="An existing database role.")]
Capabilities = Annotated[
    list[str],
    typer.Argument(
        parser=one_of(Capability),
        metavar="CAPABILITY",
        help="producer, worker, observer, control or admin.",
    ),
]
DryRun = Annotated[bool, typer.Option("--dry-run", help="Report the result but change nothing.")]
Yes = Annotated[bool, typer.Option("--yes", help="Do not ask for confirmation.")]
Reset = Annotated[
    list[str] | None,
    typer.Option(metavar="SETTING", help="Restore this setting's default. Repeatable."),
]


def names_to_reset(
    reset: list[str] | None, known: Collection[str], given: Collection[str]
) -> list[str]:
    """Return the settings that `--reset` names. It or the `given` settings must name one."""
    names = [name.replace("-", "_") for name in reset or ()]
    for name in names:
        if name not in known:
            raise typer.BadParameter(f"--reset takes one of {', '.join(known)}, not {name!r}")
        if name in given:
            raise typer.BadParameter(f"{name} cannot be both set and reset")
    if not names and not given:
        raise typer.BadParameter("give at least one setting or --reset")
    return names


def confirm(question: str, *, yes: bool) -> None:
    """Ask for confirmation unless `--yes` was given. Fail if stdin is not a terminal."""
    if not yes and not sys.stdin.isatty():
        raise typer.BadParameter(f"--yes is required when stdin is not a terminal: {question}")
    if not yes:
        typer.confirm(single_line(question), abort=True, err=True)
