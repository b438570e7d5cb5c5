"""The commands of `pgq limits`."""

from datetime import timedelta
from typing import Annotated

import typer

from ..._text._durations import format_duration
from ...client import Client
from .._command import Invocation, Result, command
from .._input.options import interval_option
from .._input.parsers import integer
from .._output.tables import Table

NO_LIMITS = "no named limits yet; create one with: pgq limits set NAME AMOUNT --per DURATION"

Name = Annotated[str, typer.Argument(metavar="NAME", help="Name of the limit.")]
Names = Annotated[list[str], typer.Argument(metavar="NAME", help="Names of limits.")]

group = typer.Typer(invoke_without_command=True)


@group.callback()
@command("observer")
def limits(ctx: Invocation) -> Result | None:
    """Set and pause the limits that queues share.

    Without a subcommand, list the named limits.
    """
    return _list(ctx.client) if ctx.lacks_subcommand() else None


@group.command("list")
@command("observer")
def list_(ctx: Invocation) -> Result:
    """List the named limits with their use and pause."""
    return _list(ctx.client)


def _list(client: Client) -> Result:
    found = client.limits()
    names = ("limit", "used", "amount", "per", "paused until", "queues", "line")
    rows = (
        (
            *(one.name, one.used, one.amount, one.per),
            (one.paused_until or "no end") if one.paused else None,
            *(", ".join(one.queues), ", ".join(one.waiting)),
        )
        for one in found
    )
    optional = ("line", "queues")
    return Result(found, Table(names, rows, if_empty=NO_LIMITS, wrap=True, optional=optional))


@group.command("set")
@command("admin")
def set_(
    ctx: Invocation,
    limit_name: Name,
    amount: Annotated[
        int,
        typer.Argument(
            parser=integer(1), metavar="AMOUNT", help="Total cost that can start per --per."
        ),
    ],
    per: Annotated[timedelta, interval_option("Window of the limit.")],
) -> Result:
    """Create or change a named limit. Its use and its pause are kept."""
    changed = ctx.client.set_limit(limit_name, amount, per)
    status = f"{'now' if changed else 'already'} allows {amount} per {format_duration(per)}"
    value = {"name": limit_name, "changed": changed, "amount": amount, "per": per}
    return Result(value, f'limit "{limit_name}" {status}')


@group.command()
@command("worker")
def pause(
    ctx: Invocation,
    limit_names: Names,
    # This option rejects zero, with which `pause_limit` would resume.
    duration: Annotated[timedelta | None, interval_option("Length of the pause.")] = None,
) -> Result:
    """Pause named limits, by default until they are resumed.

    No job of their queues starts. An existing pause is never shortened.
    """
    changed = ctx.client.pause_limit(limit_names, duration)
    end = f"for {format_duration(duration)}" if duration else "until resumed"
    status = f"paused {end}" if changed else "already paused for at least as long"
    return _result(limit_names, changed, status)


@group.command()
@command("worker")
def resume(ctx: Invocation, limit_names: Names) -> Result:
    """End the pause of named limits."""
    changed = ctx.client.resume_limit(limit_names)
    return _result(limit_names, changed, "resumed" if changed else "not paused")


@group.command()
@command("admin")
def drop(ctx: Invocation, limit_name: Name) -> Result:
    """Drop a named limit that no queue uses."""
    ctx.client.drop_limit(limit_name)
    return Result({"name": limit_name}, f'limit "{limit_name}" dropped')


def _result(names: list[str], changed: bool, status: str) -> Result:
    quoted = ", ".join(f'"{name}"' for name in names)
    noun = "limit" if len(names) == 1 else "limits"
    return Result({"names": names, "changed": changed}, f"{noun} {quoted} {status}")
