"""The commands of `pgq schedules`."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Annotated, Any
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError, available_timezones

import typer

from .._schema import _install
from ..client import Client
from ..client._internal import database_of
from ..errors import InvalidArgument
from ..words import Misfire, Overlap
from . import _options
from ._base import AsJson, Dsn, Schema, open_client
from ._manage import call_for_each, print_changes
from ._options import choice_option, duration_option, integer_option, timestamp_option
from ._output import escape, format_duration, print_json, truncate
from ._parsing import json_value
from ._tables import print_table

COLUMNS = (
    *("name", "queue", "cron", "every", "timezone", "payload", "headers", "priority"),
    *("misfire", "misfire_window", "overlap", "max_attempts", "visibility_timeout", "expires_in"),
    *("retry_backoff", "retry_factor", "retry_delay", "retry_max_delay", "retry_jitter"),
    *("group_key", "dedup_key"),
    *("paused", "next_run_at", "last_run_at", "last_job_id", "last_skip_at", "last_error"),
    "changed_at",
)

NO_SCHEDULES = "no schedules yet; create one with: pgq schedules add NAME QUEUE --cron '0 8 * * *'"

Names = Annotated[list[str], typer.Argument(metavar="NAME", help="Schedule names.")]
Cron = Annotated[
    str | None,
    typer.Option(help="Cron expression (minute hour day month weekday), or a macro like @daily."),
]
Every = Annotated[timedelta | None, duration_option("Fixed interval, instead of --cron.")]
Timezone = Annotated[
    str | None, typer.Option(help="Time zone of --cron, such as Europe/Berlin. Default: UTC.")
]

group = typer.Typer(invoke_without_command=True)


@group.callback()
def schedules(
    context: typer.Context,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Manage schedules. Without a subcommand, list them."""
    if context.invoked_subcommand is None:
        list_(dsn, schema, as_json)
        return
    for name in context.params:
        source = context.get_parameter_source(name)
        if source is not None and source.name == "COMMANDLINE":
            option = "--" + name.removeprefix("as_")
            raise typer.BadParameter(
                f"must come after {context.invoked_subcommand}", param_hint=option
            )


@group.command("list")
def list_(dsn: Dsn = "", schema: Schema = _install.SCHEMA, as_json: AsJson = False) -> None:
    """List the schedules, with their next and last runs."""
    with open_client(dsn, schema, "observer") as client:
        found = _read_schedules(client)
    if as_json:
        print_json(found)
        return
    print_table(
        ("name", "queue", "when", "time zone", "next run", "last run", "last job", "note"),
        (
            (
                *(
                    row["name"],
                    row["queue"],
                    row["cron"] or f"every {format_duration(row['every'])}",
                ),
                *(row["timezone"], row["next_run_at"], row["last_run_at"], row["last_job_id"]),
                "paused" if row["paused"] else truncate(row["last_error"] or ""),
            )
            for row in found
        ),
        if_empty=NO_SCHEDULES,
        optional=("last job", "time zone", "last run"),
    )


def _read_schedules(client: Client) -> list[dict[str, Any]]:
    query = f"select {', '.join(COLUMNS)} from {{schema}}.schedules order by 1"  # noqa: S608
    rows = database_of(client).query(query)
    found = [dict(zip(COLUMNS, row, strict=True)) for row in rows]
    for row in found:
        if jitter := row["retry_jitter"]:
            row["retry_jitter"] = [float(jitter.lower), float(jitter.upper)]
    return found


@group.command()
def add(
    name: Annotated[str, typer.Argument(metavar="NAME", help="Schedule name.")],
    queue: _options.Queue,
    payload: Annotated[
        Any, typer.Argument(parser=json_value, metavar="PAYLOAD", help="A JSON value.")
    ] = "{}",
    cron: Cron = None,
    every: Every = None,
    timezone: Timezone = None,
    misfire: Annotated[
        Any, choice_option(Misfire, "POLICY", "Which missed ticks to run: one, all or skip.")
    ] = None,
    misfire_window: Annotated[
        timedelta | None, duration_option("Skip ticks that are overdue by more than this.")
    ] = None,
    overlap: Annotated[
        Any, choice_option(Overlap, "POLICY", "If the previous job is unfinished: allow or skip.")
    ] = None,
    priority: _options.Priority = None,
    max_attempts: _options.MaxAttempts = None,
    visibility_timeout: _options.VisibilityTimeout = None,
    expires_in: _options.ExpiresIn = None,
    keep_done: _options.KeepDone = None,
    max_run_time: _options.MaxRunTime = None,
    group_key: _options.GroupKey = None,
    dedup_key: _options.DedupKey = None,
    headers: _options.Headers = None,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Create a schedule, or replace the schedule with this name.

    For more options, call schedule() in SQL or Python.
    """
    with open_client(dsn, schema, "admin") as client:
        changed = client.schedule(
            name,
            queue,
            cron=cron,
            every=every,
            payload=payload,
            timezone=timezone,
            misfire=misfire,
            misfire_window=misfire_window,
            overlap=overlap,
            priority=priority,
            max_attempts=max_attempts,
            visibility_timeout=visibility_timeout,
            expires_in=expires_in,
            keep_done=keep_done,
            max_run_time=max_run_time,
            group_key=group_key,
            dedup_key=dedup_key,
            headers=headers,
        )
        (next_run, *_) = client.next_runs(cron, every=every, timezone=timezone, n=1)
    if as_json:
        print_json({"name": name, "changed": changed, "next_run_at": next_run})
        return
    state = "runs" if changed else "is unchanged and runs"
    print(f'schedule "{escape(name)}" {state} next at {next_run:%Y-%m-%dT%H:%M:%SZ}')


@group.command()
def remove(
    names: Names, dsn: Dsn = "", schema: Schema = _install.SCHEMA, as_json: AsJson = False
) -> None:
    """Delete schedules. Jobs that they already enqueued are kept."""
    changed = call_for_each(names, dsn, schema, "unschedule")
    print_changes("schedule", changed, "removed", "does not exist", as_json)


@group.command()
def pause(
    names: Names, dsn: Dsn = "", schema: Schema = _install.SCHEMA, as_json: AsJson = False
) -> None:
    """Pause schedules, so that they enqueue no jobs."""
    changed = call_for_each(names, dsn, schema, "pause_schedule")
    print_changes("schedule", changed, "paused", "was already paused", as_json)


@group.command()
def resume(
    names: Names, dsn: Dsn = "", schema: Schema = _install.SCHEMA, as_json: AsJson = False
) -> None:
    """Resume paused schedules at their next tick."""
    changed = call_for_each(names, dsn, schema, "resume_schedule")
    print_changes("schedule", changed, "resumed", "was not paused", as_json)


@group.command("next")
def next_(
    name: Annotated[
        str | None, typer.Argument(metavar="NAME", help="Schedule name. A pause is ignored.")
    ] = None,
    cron: Cron = None,
    every: Every = None,
    timezone: Timezone = None,
    n: Annotated[int, integer_option("Number of run times to show.", "-n", minimum=0)] = 10,
    after: Annotated[datetime | None, timestamp_option("Start time. Default: now.")] = None,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Show the next run times of a schedule, a cron expression or an interval."""
    if name is not None and (cron, every, timezone) != (None, None, None):
        raise typer.BadParameter(
            "cannot be combined with --cron, --every or --timezone", param_hint="NAME"
        )
    with open_client(dsn, schema, "observer") as client:
        if name is not None:
            row = next((row for row in _read_schedules(client) if row["name"] == name), None)
            if row is None:
                raise InvalidArgument(
                    f'schedule "{name}" does not exist', hint="See: pgq schedules"
                )
            cron, every, timezone = row["cron"], row["every"], row["timezone"]
        runs = client.next_runs(cron, every=every, timezone=timezone, n=n, after=after)
    if as_json:
        print_json(runs)
        return
    zone = _canonical_zone(timezone) if timezone else "UTC"
    print_table(("run at", zone), ((run, _local_time(run, zone)) for run in runs), if_empty="never")


def _canonical_zone(zone: str) -> str:
    """Correct the letter case of a zone name, which PostgreSQL ignores but Python does not."""
    return next((name for name in available_timezones() if name.lower() == zone.lower()), zone)


def _local_time(run: datetime, zone: str) -> str:
    """Format a time in the zone. Return an empty string if Python does not know the zone."""
    try:
        return f"{run.astimezone(ZoneInfo(zone)):%a %Y-%m-%d %H:%M:%S}"
    except ZoneInfoNotFoundError:
        return ""
