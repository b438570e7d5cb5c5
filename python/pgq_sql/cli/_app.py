"""Registers the commands and maps exceptions to exit codes."""

from __future__ import annotations

import io
import os
import sys
from collections.abc import Iterator, Mapping
from functools import cache
from importlib import import_module
from keyword import iskeyword
from typing import Annotated, Any, cast

import psycopg
import typer
from typer.core import TyperGroup

from .._schema import _install
from ..errors import PgqError
from ._base import FAILED, UNREACHABLE, USAGE, fail, format_error, is_unreachable
from ._output import single_line

COMMANDS = {
    name: (panel, module)
    for panel, module, names in (
        ("Install", "_migrate", "migrate sql version"),
        ("Install", "_access", "grant revoke"),
        ("Inspect", "_inspect", "queues"),
        ("Inspect", "_stats", "stats"),
        ("Inspect", "_jobs", "jobs"),
        ("Inspect", "_job", "job"),
        ("Inspect", "_wait", "wait"),
        ("Inspect", "_dead_list", "dead"),
        ("Inspect", "_inspect", "blocked"),
        ("Inspect", "_stats", "top"),
        ("Inspect", "_monitor", "workers throughput"),
        ("Inspect", "_topics", "subscriptions"),
        ("Inspect", "_doctor", "doctor"),
        ("Manage", "_queues", "create alter drop"),
        ("Manage", "_enqueue", "enqueue"),
        ("Manage", "_topics", "publish subscribe unsubscribe"),
        ("Manage", "_dead", "redrive discard unblock"),
        ("Manage", "_control", "cancel promote suspend resume-jobs"),
        ("Manage", "_lifecycle", "restore dead-letter discard-done release-key"),
        ("Manage", "_manage", "purge pause resume sweep"),
        ("Manage", "_transfer", "export import"),
        ("Run", "_worker", "worker"),
        ("Run", "_outbox", "outbox"),
        ("Run", "_web", "web"),
        ("Run", "_demo", "demo"),
        ("Manage", "_schedules", "schedules"),
        ("Install", "_router", "router"),
    )
    for name in names.split()
}
"""The help panel and the module of each command, in the order of `pgq --help`."""


@cache
def _load(name: str, panel: str, module_name: str) -> Any:
    """Import a command: the module's `group` of subcommands, or else its function of that name."""
    module = vars(import_module(f".{module_name}", __package__))
    parent = typer.Typer()
    if "group" in module:
        parent.add_typer(module["group"], name=name, rich_help_panel=panel)
    else:
        function = name.replace("-", "_") + "_" * iskeyword(name)
        parent.command(name, rich_help_panel=panel)(module[function])
    return typer.main.get_group(parent).commands[name]


class _LazyCommands(Mapping[str, Any]):
    """Imports a command when it is looked up, so that a run loads only the code that it needs."""

    def __getitem__(self, name: str) -> Any:
        return _load(name, *COMMANDS[name])

    def __iter__(self) -> Iterator[str]:
        return iter(COMMANDS)

    def __len__(self) -> int:
        return len(COMMANDS)


class _LazyGroup(TyperGroup):
    def __init__(self, **settings: Any) -> None:
        super().__init__(**settings | {"commands": _LazyCommands()})


app = typer.Typer(
    name="pgq",
    cls=_LazyGroup,
    invoke_without_command=True,
    add_completion=False,
    pretty_exceptions_enable=False,
)


def _print_version_and_exit(requested: bool) -> None:
    if requested:
        import_module("._migrate", __package__).version()
        raise typer.Exit


@app.callback()
def root(
    context: typer.Context,
    _version: Annotated[
        bool,
        typer.Option(
            "--version", is_eager=True, callback=_print_version_and_exit, help="Print the version."
        ),
    ] = False,
) -> None:
    """A job queue in PostgreSQL."""
    if context.invoked_subcommand is None:
        print(context.get_help())
        raise typer.Exit(USAGE)


def main() -> None:
    """Run the command. Expected errors are printed as one line, without a traceback."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")
    try:
        _run()
    finally:
        try:
            sys.stdout.flush()
        except BrokenPipeError:
            # The reader closed the pipe. Redirect stdout so that the flush at exit does not fail
            # too.
            os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
            sys.exit(FAILED)


_UsageError = cast("type[typer.BadParameter]", typer.BadParameter.__base__)
"""The base class of all usage errors, which typer does not export."""


def _run() -> None:
    try:
        # In standalone mode, typer would print errors in multi-line boxes.
        sys.exit(app(standalone_mode=False))
    except _UsageError as error:
        message = single_line(error.format_message()).removeprefix("Invalid value: ").rstrip(". ")
        message = message[:1].lower() + message[1:] + ("" if message.endswith("?") else ".")
        command = error.ctx.command_path if error.ctx else "pgq"
        fail(f"{message} See {command} --help.", USAGE)
    except MemoryError:
        fail("out of memory: the input or the result is too large", FAILED)
    except typer.Abort:
        fail("aborted; nothing was changed", FAILED)
    except (PgqError, psycopg.Error) as error:
        if is_unreachable(error):
            fail(format_error(error), UNREACHABLE)
        fail(format_error(error), USAGE if isinstance(error, _install.UnknownRelease) else FAILED)
