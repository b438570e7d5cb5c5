"""The commands of `pgq schedules`."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Annotated, Any, cast
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

import typer

from .._schema import _install
from ..client import Client
from ..client._views import view_rows
from ..errors import InvalidArgument
from ..words import Misfire, Overlap
from ._base import AsJson, Dsn, Schema, opened
from ._manage import change
from ._output import brief, clip, print_json, print_table
from ._parsing import duration, instant, integer, json_object, json_value, misfire, overlap

SCHEDULES = (
    *("name", "queue", "cron", "every", "timezone", "payload", "headers", "priority"),
    *("misfire", "misfire_window", "overlap", "max_attempts", "visibility_timeout", "expires_in"),
    *("retry_backoff", "retry_factor", "retry_delay", "retry_max_delay", "retry_jitter"),
    *("group_key", "dedup_key"),
    *("paused", "next_run_at", "last_run_at", "last_job_id", "last_skip_at", "last_error"),
    "changed_at",
)
"""Columns of the view."""

NONE = "no schedules yet; make one with: pgq schedules add NAME QUEUE --cron '0 8 * * *'"

Names = Annotated[list[str], typer.Argument(metavar="NAME", help="Names of schedules.")]
Cron = Annotated[
    str | None,
    typer.Option(help="Five fields: minute, hour, day, month, weekday; or @daily and the like."),
]
Every = Annotated[
    timedelta | None,
    typer.Option(parser=duration, metavar="DURATION", help="Instead: so often."),
]
Timezone = Annotated[
    str | None, typer.Option(help="In which --cron is meant: Europe/Berlin. Default: UTC.")
]

group = typer.Typer(invoke_without_command=True)


@group.callback()
def schedules(
    context: typer.Context,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """List the schedules; or add, change, remove, pause and resume them."""
    if context.invoked_subcommand is None:
        list_(dsn, schema, as_json)
        return
    for name in context.params:
        source = context.get_parameter_source(name)
        if source is not None and source.name == "COMMANDLINE":
            option = "--" + name.removeprefix("as_")
            raise typer.BadParameter(f"goes behind {context.invoked_subcommand}", param_hint=option)


@group.command("list")
def list_(dsn: Dsn = "", schema: Schema = _install.SCHEMA, as_json: AsJson = False) -> None:
    """List the schedules, with their next and last runs."""
    with opened(dsn, schema, "observer") as client:
        found = _read(client)
    if as_json:
        print_json(found)
        return
    print_table(
        ("name", "queue", "when", "time zone", "next run", "last run", "last job", "note"),
        (
            (
                *(one["name"], one["queue"], one["cron"] or f"every {brief(one['every'])}"),
                *(one["timezone"], one["next_run_at"], one["last_run_at"], one["last_job_id"]),
                "paused" if one["paused"] else clip(one["last_error"] or ""),
            )
            for one in found
        ),
        none=NONE,
        spare=("last job", "time zone", "last run"),
    )


def _read(client: Client) -> list[dict[str, Any]]:
    rows = view_rows(client, f"select {', '.join(SCHEDULES)} from {{schema}}.schedules order by 1")  # noqa: S608
    found = [dict(zip(SCHEDULES, row, strict=True)) for row in rows]
    for one in found:
        if jitter := one["retry_jitter"]:
            one["retry_jitter"] = [float(jitter.lower), float(jitter.upper)]
    return found


@group.command()
def add(
    name: Annotated[str, typer.Argument(metavar="NAME", help="The name of the schedule.")],
    queue: Annotated[str, typer.Argument(metavar="QUEUE", help="Where its jobs go.")],
    payload: Annotated[
        Any, typer.Argument(parser=json_value, metavar="PAYLOAD", help="JSON.")
    ] = "{}",
    cron: Cron = None,
    every: Every = None,
    timezone: Timezone = None,
    misfire: Annotated[
        str | None,
        typer.Option(parser=misfire, metavar="WHICH", help="Of missed ticks: one, all or skip."),
    ] = None,
    misfire_window: Annotated[
        timedelta | None,
        typer.Option(parser=duration, metavar="DURATION", help="None that is later than that."),
    ] = None,
    overlap: Annotated[
        str | None,
        typer.Option(
            parser=overlap, metavar="WHAT", help="While the last job is not done: allow or skip."
        ),
    ] = None,
    priority: Annotated[
        int | None, typer.Option(parser=integer(), metavar="INTEGER", help="Higher runs first.")
    ] = None,
    max_attempts: Annotated[
        int | None, typer.Option(parser=integer(), metavar="INTEGER", help="Runs in all.")
    ] = None,
    visibility_timeout: Annotated[
        timedelta | None,
        typer.Option(parser=duration, metavar="DURATION", help="Length of a lease."),
    ] = None,
    expires_in: Annotated[
        timedelta | None,
        typer.Option(parser=duration, metavar="DURATION", help="Dead if not finished by then."),
    ] = None,
    group_key: Annotated[
        str | None, typer.Option(help="Jobs with the same one run in turn.")
    ] = None,
    dedup_key: Annotated[
        str | None, typer.Option(help="No job while a live one of the queue has this key.")
    ] = None,
    headers: Annotated[
        Any, typer.Option(parser=json_object, metavar="JSON", help="An object beside the payload.")
    ] = None,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Make jobs by the clock; a schedule of that name is changed to what is said here.

    It takes more: by SQL or Python, with schedule.
    """
    with opened(dsn, schema, "admin") as client:
        changed = client.schedule(
            name,
            queue,
            cron=cron,
            every=every,
            payload=payload,
            timezone=timezone,
            misfire=cast("Misfire | None", misfire),
            misfire_window=misfire_window,
            overlap=cast("Overlap | None", overlap),
            priority=priority,
            max_attempts=max_attempts,
            visibility_timeout=visibility_timeout,
            expires_in=expires_in,
            group_key=group_key,
            dedup_key=dedup_key,
            headers=headers,
        )
        (next_run, *_) = client.next_runs(cron, every=every, timezone=timezone, n=1)
    if as_json:
        print_json({"name": name, "changed": changed, "next_run_at": next_run})
        return
    state = "runs" if changed else "was so already, and runs"
    print(f'schedule "{name}" {state} next at {next_run:%Y-%m-%dT%H:%M:%SZ}')


@group.command()
def remove(
    names: Names, dsn: Dsn = "", schema: Schema = _install.SCHEMA, as_json: AsJson = False
) -> None:
    """Remove schedules; the jobs that they made stay."""
    _each(names, dsn, schema, "unschedule", "removed", "was not there", as_json)


@group.command()
def pause(
    names: Names, dsn: Dsn = "", schema: Schema = _install.SCHEMA, as_json: AsJson = False
) -> None:
    """Let schedules make no jobs, until resume."""
    _each(names, dsn, schema, "pause_schedule", "paused", "was paused already", as_json)


@group.command()
def resume(
    names: Names, dsn: Dsn = "", schema: Schema = _install.SCHEMA, as_json: AsJson = False
) -> None:
    """End the pause of schedules: they go on with their next ticks."""
    _each(names, dsn, schema, "resume_schedule", "resumed", "was not paused", as_json)


def _each(
    names: Sequence[str],
    dsn: str,
    schema: str,
    method: str,
    new: str,
    same: str,
    as_json: bool,
) -> None:
    """Do it to all of them, or to none."""
    changed = change(names, dsn, schema, method)
    if as_json:
        print_json([{"name": name, "changed": answer} for name, answer in changed])
        return
    for name, answer in changed:
        print(f'schedule "{name}" {new if answer else same}')


@group.command("next")
def next_(
    name: Annotated[
        str | None, typer.Argument(metavar="NAME", help="Of this schedule, as if not paused.")
    ] = None,
    cron: Cron = None,
    every: Every = None,
    timezone: Timezone = None,
    n: Annotated[
        int, typer.Option("-n", parser=integer(0), metavar="INTEGER", help="So many.")
    ] = 10,
    after: Annotated[
        datetime | None,
        typer.Option(parser=instant, metavar="INSTANT", help="After then. Default: now."),
    ] = None,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Say when a schedule runs next, or when one with these times would."""
    if name is not None and (cron, every, timezone) != (None, None, None):
        raise typer.BadParameter("give either NAME or times", param_hint="NAME")
    with opened(dsn, schema, "observer") as client:
        if name is not None:
            one = next((one for one in _read(client) if one["name"] == name), None)
            if one is None:
                raise InvalidArgument(f'there is no schedule "{name}"', hint="See: pgq schedules")
            cron, every, timezone = one["cron"], one["every"], one["timezone"]
        runs = client.next_runs(cron, every=every, timezone=timezone, n=n, after=after)
    if as_json:
        print_json(runs)
        return
    zone = timezone or "UTC"
    print_table(("run at", zone), ((run, _local(run, zone)) for run in runs), none="never")


def _local(run: datetime, zone: str) -> str:
    """As clocks there show it, if this machine knows the zone."""
    try:
        return f"{run.astimezone(ZoneInfo(zone)):%a %Y-%m-%d %H:%M:%S}"
    except ZoneInfoNotFoundError:
        return ""
