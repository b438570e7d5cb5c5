"""The commands of `pgq schedules`."""

from dataclasses import fields
from datetime import datetime, timedelta
from typing import Annotated, Any
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError, available_timezones

import typer

from ..._text._durations import format_duration, with_forever
from ..._text._task_names import shown_task
from ...client import Client
from ...client._internal import time_zone_of
from ...errors import InvalidArgument
from ...models import ScheduleState
from ...words import Misfire, Overlap
from .._command import Invocation, Result, command
from .._input.job_options import ScheduleOptions
from .._input.options import Queue, choice_option, duration_option, integer_option, timestamp_option
from .._input.parsers import json_value
from .._operations.changes import call_for_each, changes
from .._output.tables import Table
from .._output.values import escape, format_cell, truncate

NO_SCHEDULES = "no schedules yet; create one with: pgq schedules add NAME QUEUE --cron '0 8 * * *'"

RUN_OUTCOMES = {
    "inserted": "enqueued job {}",
    "existing": "enqueued nothing: job {} has its dedup key",
    "overlap": "enqueued nothing: its previous job {} is unfinished",
}

Names = Annotated[list[str], typer.Argument(metavar="NAME", help="Schedule names.")]
Name = Annotated[str, typer.Argument(metavar="NAME", help="Schedule name.")]
Cron = Annotated[
    str | None,
    typer.Option(help="Cron expression (minute hour day month weekday), or a macro like @daily."),
]
Every = Annotated[timedelta | None, duration_option("Fixed interval, instead of --cron.")]
Timezone = Annotated[
    str | None,
    typer.Option(help="Time zone of --cron, such as Europe/Berlin. Default: UTC, or Django's."),
]

group = typer.Typer(invoke_without_command=True)


@group.callback()
@command("observer")
def schedules(ctx: Invocation) -> Result | None:
    """List and manage schedules.

    Without a subcommand, list them.
    """
    return _list(ctx.client) if ctx.lacks_subcommand() else None


@group.command("list")
@command("observer")
def list_(ctx: Invocation) -> Result:
    """List the schedules, with their next and last runs."""
    return _list(ctx.client)


def _list(client: Client) -> Result:
    found = client.list_schedules()
    tasks = [shown_task(row.headers) for row in found]
    has_tasks = any(tasks)
    names = (
        *("name", "queue", *["task"] * has_tasks, "when", "time zone"),
        *("next run", "last run", "last job", "note"),
    )
    rows = (
        (
            *(row.name, row.queue, *[task] * has_tasks),
            f"every {format_duration(row.every)}" if row.every else row.cron,
            *(row.timezone, row.next_run_at, row.last_run_at, row.last_job_id),
            _note(row),
        )
        for row, task in zip(found, tasks, strict=True)
    )
    optional = ("last job", "time zone", "last run")
    return Result(found, Table(names, rows, if_empty=NO_SCHEDULES, optional=optional))


def _find(client: Client, name: str) -> ScheduleState:
    for row in client.list_schedules():
        if row.name == name:
            return row
    raise InvalidArgument(f'schedule "{name}" does not exist', hint="See: pgq schedules")


def _note(row: ScheduleState) -> str:
    if row.dormant_since:
        return "paused, dormant" if row.paused else "dormant"
    if row.paused:
        return "paused"
    ran, skipped = row.last_run_at, row.last_skip_at
    is_skipping = skipped and (ran is None or skipped > ran)
    return truncate(row.last_error or ("skipping ticks" if is_skipping else ""))


@group.command()
@command("observer")
def show(ctx: Invocation, name: Name) -> Result:
    """Show a schedule with all its options."""
    found = _find(ctx.client, name)
    values = {field.name: getattr(found, field.name) for field in fields(found)}
    stored = with_forever(values.pop("options") or {})
    # The prefix tells the option last_error from the schedule's own error.
    options = {f"options.{key}": value for key, value in stored.items()}
    rows = [
        (key, format_cell(value)) for key, value in (values | options).items() if value is not None
    ]
    return Result(found, Table(("field", "value"), rows, wrap=True))


@group.command()
@command("admin")
def add(
    ctx: Invocation,
    name: Name,
    queue: Queue,
    payload: Annotated[
        Any, typer.Argument(parser=json_value, metavar="PAYLOAD", help="A JSON value.")
    ] = "{}",
    *,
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
    options: ScheduleOptions,
) -> Result:
    """Create a schedule, or replace the schedule with this name.

    If a schedule is frequent and its next run does the same work, pass --overlap skip and
    --max-attempts 1. Otherwise its jobs accumulate while they fail.

    For more options, call schedule() in SQL or Python.
    """
    when: dict[str, Any] = {"cron": cron, "every": every, "timezone": timezone}
    options |= {"misfire": misfire, "misfire_window": misfire_window, "overlap": overlap}
    changed = ctx.client.schedule(name, queue, payload=payload, **when, **options)
    (next_run, *_) = ctx.client.next_runs(**when, n=1)
    state = "runs" if changed else "is unchanged and runs"
    return Result(
        {"name": name, "changed": changed, "next_run_at": next_run},
        f'schedule "{escape(name)}" {state} next at {next_run:%Y-%m-%dT%H:%M:%SZ}',
    )


@group.command()
@command("admin")
def remove(ctx: Invocation, names: Names) -> Result:
    """Delete schedules. Jobs that they already enqueued are kept."""
    changed = call_for_each(ctx.client, "unschedule", names)
    return changes("schedule", changed, "removed", "does not exist")


@group.command()
@command("admin")
def pause(ctx: Invocation, names: Names) -> Result:
    """Pause schedules, so that they enqueue no jobs."""
    changed = call_for_each(ctx.client, "pause_schedule", names)
    return changes("schedule", changed, "paused", "was already paused")


@group.command()
@command("admin")
def resume(ctx: Invocation, names: Names) -> Result:
    """Resume paused schedules at their next tick.

    Ticks that fell during the pause are dropped.
    """
    changed = call_for_each(ctx.client, "resume_schedule", names)
    return changes("schedule", changed, "resumed", "was not paused")


@group.command()
@command("admin")
def run(ctx: Invocation, name: Name) -> Result:
    """Enqueue a schedule's job now.

    Exit with 1 if another job prevents that.
    """
    result = ctx.client.run_schedule(name)
    return Result(
        {"name": name, "job_id": result.job_id, "outcome": result.outcome},
        f'schedule "{escape(name)}" {RUN_OUTCOMES[result.outcome].format(result.job_id)}',
        failed=result.outcome != "inserted",
    )


@group.command("next")
@command("observer")
def next_(
    ctx: Invocation,
    name: Annotated[
        str | None, typer.Argument(metavar="NAME", help="Schedule name. A pause is ignored.")
    ] = None,
    cron: Cron = None,
    every: Every = None,
    timezone: Timezone = None,
    n: Annotated[int, integer_option("Number of run times to show.", "-n", minimum=0)] = 10,
    after: Annotated[datetime | None, timestamp_option("Start time. Default: now.")] = None,
) -> Result:
    """Show the next run times of a schedule, a cron expression or an interval."""
    if name is not None:
        if (cron, every, timezone) != (None, None, None):
            raise typer.BadParameter(
                "cannot be combined with --cron, --every or --timezone", param_hint="NAME"
            )
        row = _find(ctx.client, name)
        cron, every, timezone = row.cron, row.every, row.timezone
    if cron is not None and timezone is None:
        timezone = time_zone_of(ctx.client)
    runs = ctx.client.next_runs(cron, every=every, timezone=timezone, n=n, after=after)
    zone = _canonical_zone(timezone) if timezone else "UTC"
    rows = ((run, _local_time(run, zone)) for run in runs)
    return Result(runs, Table(("run at", zone), rows, if_empty="never"))


def _canonical_zone(zone: str) -> str:
    """Correct the letter case of a zone name, which PostgreSQL ignores but Python does not."""
    return next((name for name in available_timezones() if name.lower() == zone.lower()), zone)


def _local_time(run: datetime, zone: str) -> str:
    """Format a time in the zone. Return an empty string if Python does not know the zone."""
    try:
        return f"{run.astimezone(ZoneInfo(zone)):%a %Y-%m-%d %H:%M:%S}"
    except ZoneInfoNotFoundError:
        return ""
