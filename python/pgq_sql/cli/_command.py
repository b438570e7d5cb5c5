"""The decorator that makes a function a command, and supplies what all commands share."""

import inspect
import sys
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager, ExitStack
from dataclasses import dataclass
from functools import cached_property, wraps
from inspect import Parameter
from typing import Annotated, Any, get_args

import typer

from .._db._conninfo import Login, Target, with_login
from .._db._dsn_errors import has_password
from .._db._test_guard import EnvironmentDsn
from .._schema._install import SCHEMA
from ..client import Client
from ._connection import open_client, warn_of_missing_shards
from ._host import Host, current_host
from ._input.options import OptionGroup
from ._output.messages import FAILED, STRAY_DSN, fail
from ._output.tables import Table
from ._output.values import print_json
from ._queue_names import Lookup, completions, limit_names, queue_names, suggesting_queue
from ._syntax import QUEUE_ARGUMENTS, QUEUE_OPTION

_Argument = type(typer.Argument())
_Groups = dict[str, tuple[OptionGroup, list[Parameter]]]
"""Each option group of a command with its options, by the name of its parameter."""

_DSN = typer.Option(envvar="PGQ_DSN", help="Connection string. Default: libpq's PG* variables.")
_SCHEMA = typer.Option(help="Schema in which pgq_sql is installed.")
_JSON = typer.Option("--json", help="Print the result as one JSON document.")

COMMON_OPTIONS: dict[str, tuple[object, object]] = {
    "dsn": (Annotated[str, _DSN], ""),
    "schema": (Annotated[str, _SCHEMA], SCHEMA),
    "as_json": (Annotated[bool, _JSON], False),
}
"""The annotation and the default of each option that all commands have."""

CONNECTION_OPTIONS = ("dsn", "schema")
"""The common options that may also come before the command."""

_QUEUE = typer.Option("--queue", "-q", metavar="QUEUE", help="The same as the argument.")
_NAMES_OF_QUEUES = (
    *QUEUE_ARGUMENTS,
    QUEUE_OPTION,
    "queue_argument",
    "letters",
    "dead_letter_queue",
)
"""The parameters for which a shell completes queue names."""
_NAMES_OF_LIMITS = ("limit_name", "limit_names", "limits")
"""The parameters for which a shell completes the names of named limits."""


@dataclass(frozen=True, slots=True)
class Result:
    """A value for `--json`, and the lines and tables to print otherwise.

    If `failed` is set, the command exits with 1 after it has printed the result.
    """

    value: object
    text: str | Table | Iterable[str | Table]
    failed: bool = False

    def print(self, as_json: bool) -> None:
        """Print the result to stdout."""
        if as_json:
            print_json(self.value)
            return
        for part in [self.text] if isinstance(self.text, str | Table) else self.text:
            if isinstance(part, Table):
                part.print()
            else:
                print(part)


@dataclass(repr=False)
class Invocation:
    """One run of a command: its common options and its client."""

    context: typer.Context
    capability: str
    cleanup: ExitStack
    lists_all_shards: bool
    dsn: str
    schema: str
    as_json: bool
    login: Login | None = None
    """A host's function that replaces the user and the password of `dsn`."""

    @property
    def target(self) -> Target:
        """The argument for a new client. Unlike `dsn`, it follows a login that changes."""
        return with_login(self.dsn, self.login)

    @property
    def names_database(self) -> bool:
        """Whether a host, `--dsn` or PGQ_DSN chose the database when the command began."""
        return bool(self.dsn or self.is_given("dsn") or current_host.get())

    @cached_property
    def client(self) -> Client:
        """The client. It connects on first use, so a command can check its input before that."""
        client = self.cleanup.enter_context(self.connect())
        # The check waits for every shard, which a command about one queue or job must not do.
        if self.lists_all_shards:
            warn_of_missing_shards(client)
        return client

    def connect(self) -> AbstractContextManager[Client]:
        """Open a separate client for the duration of a block."""
        return open_client(self.dsn, self.login, self.schema, self.capability)

    def is_given(self, name: str) -> bool:
        """Return whether an option is on the command line, not from a default or a variable."""
        return name in _given(self.context)

    def may_ask(self, *, yes: bool) -> bool:
        """Return whether to ask a question that a script must never have to answer."""
        streams = (sys.stdin, sys.stdout, sys.stderr)  # one that was closed at the start is None
        return not (yes or self.as_json) and all(one and one.isatty() for one in streams)

    def lacks_subcommand(self) -> bool:
        """Return whether a command that has subcommands must do the work itself."""
        subcommand = self.context.invoked_subcommand
        if subcommand and self.as_json:
            raise typer.BadParameter(f"must come after {subcommand}", param_hint="--json")
        return subcommand is None

    def reject(self, condition: str, *names: str) -> None:
        """Raise a usage error if one of the options is on the command line."""
        for name in filter(self.is_given, names):
            raise typer.BadParameter(f"--{name.replace('_', '-')} cannot be used {condition}")


def command(
    capability: str = "", **overrides: object
) -> Callable[[Callable[..., Result | None]], Callable[..., None]]:
    """Make a function a command that has the common options, and print the result that it returns.

    The function's first parameter receives an `Invocation`. Typer reads the other parameters, after
    each `OptionGroup` is replaced with its options. `capability` is the one that an error tells the
    user to request. `overrides` gives a common option another annotation, or removes it with None.
    """

    def decorate(function: Callable[..., Result | None]) -> Callable[..., None]:
        parameters, groups = _own_parameters(function)
        _add_queue_conventions(parameters)
        for name, (annotation, default) in COMMON_OPTIONS.items():
            if annotation := overrides.get(name, annotation):
                parameters.append(_parameter(name, annotation, default))

        @wraps(function)
        def run(context: typer.Context, **values: Any) -> None:
            values.pop(QUEUE_OPTION, None)  # `Command` has moved its value to the argument
            names = (values.get(name) for name in (*_NAMES_OF_QUEUES, *_NAMES_OF_LIMITS))
            if any(has_password(str(name)) for name in names):
                # No queue or limit can have this name, and the error would quote it.
                fail(STRAY_DSN, FAILED)
            common = _take_common_options(context, values)
            _combine_groups(groups, values)
            lists_all_shards = capability == "observer" and not _names_queue_or_job(values)
            with ExitStack() as cleanup:
                invocation = Invocation(context, capability, cleanup, lists_all_shards, **common)
                if host := current_host.get():
                    # A command without --schema does not work on an existing installation.
                    _connect_as_host(invocation, host, bool(overrides.get("schema", True)))
                elif not invocation.is_given("dsn"):
                    invocation.dsn = EnvironmentDsn(invocation.dsn)
                # None follows a PGQ_DSN that a module of the application sets on import.
                target = invocation.target if invocation.names_database else None
                with suggesting_queue(target, invocation.schema):
                    result = function(invocation, **values)
            if result is not None:
                result.print(common["as_json"])
                if result.failed:
                    raise typer.Exit(FAILED)

        vars(run)["__signature__"] = inspect.Signature(parameters)
        run.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
        return run

    return decorate


def _own_parameters(function: Callable[..., object]) -> tuple[list[Parameter], _Groups]:
    """Return a function's parameters for Typer, with the options of each group in its place."""
    parameters = [_parameter("context", typer.Context, Parameter.empty)]
    groups: _Groups = {}
    for own in list(inspect.signature(function, eval_str=True).parameters.values())[1:]:
        if isinstance(group := own.annotation.__metadata__[0], OptionGroup):
            options = [_optional(*option) for option in group.options.items()]
            groups[own.name] = group, options
            parameters += options
        else:
            parameters.append(own.replace(kind=Parameter.KEYWORD_ONLY))
    return parameters, groups


def _take_common_options(context: typer.Context, values: dict[str, Any]) -> dict[str, Any]:
    """Remove and return the common options, including those that precede the command."""
    common = {name: values.pop(name, default) for name, (_, default) in COMMON_OPTIONS.items()}
    for name, value in _connection_options(context).items():
        if name not in context.params:
            raise typer.BadParameter(f"--{name} cannot be used with {context.info_name}")
        common[name] = value
    return common


def _combine_groups(groups: _Groups, values: dict[str, Any]) -> None:
    """Replace the values of each group's options with the value of its parameter."""
    for name, (group, options) in groups.items():
        given = {
            option.name: value
            for option in options
            if (value := values.pop(option.name)) is not option.default
        }
        values[name] = group.value_of(given)


def _connect_as_host(invocation: Invocation, host: Host, uses_settings: bool) -> None:
    """Replace the connection options with the host's database."""
    invocation.reject(f"with {host.name}, which reads the settings", *CONNECTION_OPTIONS)
    invocation.dsn, invocation.schema, invocation.login = (
        host.database() if uses_settings else ("", SCHEMA, None)
    )


def _names_queue_or_job(values: dict[str, Any]) -> bool:
    """Return whether a command's arguments or its filter restrict it to given queues or a job."""
    given = values | values.get("job_filter", {})
    return any(given.get(name) for name in (*_NAMES_OF_QUEUES, "job_id"))


def _given(context: Any) -> dict[str, Any]:
    """Return the values on the command line, before and after the command. The last one counts."""
    values = _given(context.parent) if context.parent else {}
    for name, value in context.params.items():
        source = context.get_parameter_source(name)
        if source is not None and source.name == "COMMANDLINE":
            values[name] = value
    return values


def _connection_options(context: typer.Context) -> dict[str, str]:
    return {name: value for name, value in _given(context).items() if name in CONNECTION_OPTIONS}


def _add_queue_conventions(parameters: list[Parameter]) -> None:
    """Add `--queue` if an argument is a queue, and let a shell complete queues and limits."""
    declared = {one.name: get_args(one.annotation)[1] for one in parameters[1:]}
    if any(isinstance(declared.get(name), _Argument) for name in QUEUE_ARGUMENTS):
        parameters.append(_optional(QUEUE_OPTION, Annotated[list[str] | None, _QUEUE]))
        declared[QUEUE_OPTION] = _QUEUE
    for name in declared.keys() & _NAMES_OF_QUEUES:
        declared[name].autocompletion = _complete_queue
    for name in declared.keys() & _NAMES_OF_LIMITS:
        declared[name].autocompletion = _complete_limit
    for one in declared.values():
        if "queue" in declared and isinstance(one, _Argument) and one.metavar == "ID":
            one.autocompletion = _complete_queue_in_place_of_ids


def _complete(lookup: Lookup, context: typer.Context, prefix: str) -> list[str]:
    options = context.params | _connection_options(context)
    return completions(lookup, options.get("dsn") or "", options.get("schema") or SCHEMA, prefix)


def _complete_queue(context: typer.Context, incomplete: str) -> list[str]:
    return _complete(queue_names, context, incomplete)


def _complete_limit(context: typer.Context, incomplete: str) -> list[str]:
    return _complete(limit_names, context, incomplete)


def _complete_queue_in_place_of_ids(context: typer.Context, incomplete: str) -> list[str]:
    """Offer the names that the parser reads as a queue, unless ids or a queue were given."""
    ids = (one.name for one in context.command.params if one.metavar == "ID")
    if any(context.params.get(str(name)) for name in ("queue", *ids)):
        return []
    return [name for name in _complete_queue(context, incomplete) if name[0].isalpha()]


def _parameter(name: str, annotation: object, default: object) -> Parameter:
    return Parameter(name, Parameter.KEYWORD_ONLY, annotation=annotation, default=default)


def _optional(name: str, annotation: object) -> Parameter:
    """Return an option of a group. Its default is False if it is a plain flag, and else None."""
    return _parameter(name, annotation, False if get_args(annotation)[0] is bool else None)
