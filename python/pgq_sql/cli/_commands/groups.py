"""The commands of `pgq groups`."""

from typing import Annotated, Any

import typer

from ..._text._durations import format_duration
from ..._text._group_reasons import group_reason
from ...client import Client
from ...client._shard_scope import on_shards_of
from .._command import Invocation, Result, command
from .._input.options import (
    OptionGroup,
    Queue,
    Reset,
    duration_option,
    integer_option,
    limit_option,
    names_to_reset,
)
from .._input.pauses import Duration, Until, check_end
from .._operations import reads
from .._output.messages import print_note
from .._output.tables import Table
from .._output.values import escape, format_cell, format_limit

NO_GROUPS = (
    "no group is paused or has limits of its own. For job counts, use: pgq groups largest QUEUE"
)

Key = Annotated[
    str, typer.Argument(metavar="GROUP", help="Group key. Put -- before one that starts with -.")
]
LIMITS: dict[str, object] = {
    "group_limit": Annotated[Any, limit_option("Maximum running jobs")],
    "rate_limit": Annotated[Any, limit_option("Maximum starts per --rate-interval")],
    "rate_interval": Annotated[Any, duration_option("Window of --rate-limit.")],
}

group = typer.Typer(invoke_without_command=True)


@group.callback()
@command("observer")
def groups(ctx: Invocation) -> Result | None:
    """Find, pause and limit groups.

    Without a subcommand, list the groups that are paused or have limits of their own.
    """
    return _list(ctx.client, None) if ctx.lacks_subcommand() else None


@group.command()
@command("observer")
def largest(
    ctx: Invocation,
    queue: Queue,
    n: Annotated[int, integer_option("Maximum number of groups, up to 100.", "-n", minimum=1)] = 10,
    bound: Annotated[
        int, integer_option("Stop counting a group's jobs at this number.", minimum=1)
    ] = 100_000,
) -> Result:
    """List the groups with most live jobs, and what holds each back."""
    found = ctx.client.largest_groups(queue, n, bound)
    if any(one.sampled for one in found):
        print_note("The groups were chosen with a sample, so one of similar size may be missing.")
    names = ("group", "jobs", "running", "held back by", "job", "until", "detail")
    rows = (
        (
            *(one.group_key, one.jobs if one.exact else f"{one.jobs}+", one.running),
            *(group_reason(one.reason), one.blocking_job_id, one.until, one.detail),
        )
        for one in found
    )
    if_empty = "no live job has a group"
    return Result(found, Table(names, rows, if_empty, wrap=True, optional=("until", "job")))


@group.command("list")
@command("observer")
def list_(
    ctx: Invocation,
    queue: Annotated[
        str | None, typer.Argument(metavar="QUEUE", help="Default: all queues.")
    ] = None,
) -> Result:
    """List the groups that are paused or have limits of their own."""
    return _list(ctx.client, queue)


def _list(client: Client, queue: str | None) -> Result:
    with on_shards_of(client, queue) as scoped:
        found = scoped.group_settings(queue)
    if queue is not None and not found:
        client.retry_window(queue)  # raises QueueNotFound for a mistyped name
    names = ("queue", "group", "group limit", "rate limit", "rate interval", "paused until")
    rows = (
        (
            *(one.queue, one.group_key, format_limit(one.group_limit)),
            *(format_limit(one.rate_limit), one.rate_interval),
            (one.paused_until or "no end") if one.paused else None,
        )
        for one in found
    )
    return Result(found, Table(names, rows, if_empty=NO_GROUPS, wrap=True))


@group.command()
@command("worker")
def pause(
    ctx: Invocation,
    queue: Queue,
    key: Key,
    until: Until = None,
    duration: Duration = None,
) -> Result:
    """Pause a group, by default until it is resumed. An existing pause is never shortened."""
    check_end(until, duration)
    changed = ctx.client.pause_group(queue, key, until=until, duration=duration)
    if not changed:
        status = "was already paused for at least as long"
    elif duration:
        status = f"paused for {format_duration(duration)}"
    else:
        status = f"paused until {format_cell(until or 'it is resumed')}"
    return _result(queue, key, changed, status)


@group.command()
@command("admin")
def resume(ctx: Invocation, queue: Queue, key: Key) -> Result:
    """End the pause of a group. For a group that a dead job blocks, see unblock."""
    changed = ctx.client.resume_group(queue, key)
    return _result(queue, key, changed, "resumed" if changed else "was not paused")


@group.command()
@command("admin")
def set_limits(
    ctx: Invocation,
    queue: Queue,
    key: Key,
    limits: Annotated[dict[str, Any], OptionGroup(LIMITS)],
    reset: Reset = None,
) -> Result:
    """Give a group limits of its own. Its other limits and its pause are kept.

    Where a group has no limit of its own, that of the queue applies.
    """
    removed = names_to_reset(reset, LIMITS, limits)
    changed = ctx.client.alter_group_limits(queue, key, **limits, reset=removed)
    now = reads.group_limits(ctx.client, queue, key)
    own = ", ".join(
        f"{name.replace('_', ' ')} {format_cell(format_limit(value))}"
        for name, value in now.items()
        if value is not None
    )
    status = f"{'now' if changed else 'already'} has {own or 'no limits of its own'}"
    return _result(queue, key, changed, status, **now)


@group.command()
@command("admin")
def remove_limits(ctx: Invocation, queue: Queue, key: Key) -> Result:
    """Remove all limits of a group, so that those of the queue apply. Its pause is kept."""
    changed = ctx.client.set_group_limits(queue, key)
    status = f"{'now' if changed else 'already'} has no limits of its own"
    return _result(queue, key, changed, status)


def _result(queue: str, key: str, changed: bool, status: str, **values: object) -> Result:
    return Result(
        {"queue": queue, "group_key": key, "changed": changed, **values},
        f'group "{escape(key)}" of queue "{queue}" {status}',
    )
