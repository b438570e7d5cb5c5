"""Commands that install and configure a router."""

import signal
import sys
from collections.abc import Callable
from functools import cache, partial
from typing import Annotated, Any

import typer

from ... import router
from ...router._move import check_follow_ups
from ...router._move_shard import Separation
from .._command import Invocation, Result, command
from .._input.options import Capabilities, Queue, Role, Yes, confirm, duration_option
from .._operations.changes import capabilities_changed, record_counts
from .._output.messages import warn
from .._output.tables import Table
from .._output.values import pluralize

group = typer.Typer(help="Route calls to several servers with PL/Proxy.")

ShardDsn = Annotated[
    str,
    typer.Argument(metavar="SHARD_DSN", help="Connection string of the shard's schema owner."),
]


@group.command()
@command()
def install(ctx: Invocation, shard_dsn: ShardDsn) -> Result:
    """Install a router in front of shard 0. Requires a superuser on the router."""
    router.install(ctx.dsn, shard_dsn, schema=ctx.schema)
    return Result({"shard": 0}, "installed the router with shard 0")


@group.command()
@command(dsn=None)
def sql(ctx: Invocation, shard_dsn: ShardDsn) -> Result:
    """Print the SQL that installs or upgrades a router for a shard's release."""
    script = router.script(shard_dsn, schema=ctx.schema)
    return Result({"sql": script}, script)


@group.command()
@command()
def upgrade(ctx: Invocation) -> Result:
    """Regenerate the router after its shards were migrated."""
    release = router.upgrade(ctx.dsn, schema=ctx.schema)
    return Result({"release": release}, f"the router is at release {release}")


@group.command()
@command()
def add_shard(
    ctx: Invocation,
    shard_dsn: ShardDsn,
    replace: Annotated[
        bool, typer.Option("--replace", help="Change the address of an existing shard.")
    ] = False,
) -> Result:
    """Add an installation that `pgq migrate --shard` has numbered."""
    shard = router.add_shard(ctx.dsn, shard_dsn, replace=replace, schema=ctx.schema)
    return Result({"shard": shard}, f"{'set the address of' if replace else 'added'} shard {shard}")


@group.command()
@command()
def place(
    ctx: Invocation,
    queue: Queue,
    shard: Annotated[int, typer.Argument(metavar="SHARD", help="Number of the shard.")],
    force: Annotated[
        bool, typer.Option("--force", help="Leave an existing queue and its jobs on the old shard.")
    ] = False,
    limit: Annotated[
        bool, typer.Option("--limit", help="QUEUE is the name of a named limit.")
    ] = False,
) -> Result:
    """Choose the shard of a queue or named limit before creating it."""
    router.place(ctx.dsn, queue, shard, force=force, limit=limit, schema=ctx.schema)
    kind = "limit" if limit else "queue"
    return Result({kind: queue, "shard": shard}, f'{kind} "{queue}" is routed to shard {shard}')


@group.command()
@command("admin")
def move(
    ctx: Invocation,
    queues: Annotated[list[str], typer.Argument(metavar="QUEUE...", help="Queues of one shard.")],
    shard: Annotated[int, typer.Argument(metavar="SHARD", help="Number of the new shard.")],
    timeout: Annotated[Any, duration_option("Time to wait for running jobs and locks.")] = "60s",
    yes: Yes = False,
) -> None:
    """Move queues with their jobs, schedules and subscriptions. The jobs get new ids."""
    # The move repeats the warnings that came before the question.
    options: dict[str, Any] = {"timeout": timeout, "schema": ctx.schema, "warn": cache(warn)}
    force = yes
    if ctx.may_ask(yes=yes):
        force = _confirm_separations(partial(check_follow_ups, ctx.dsn, queues, shard, **options))
    # Raise KeyboardInterrupt on SIGTERM too, so that the move resumes the queues that it paused.
    previous = signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        counts = router.move(ctx.dsn, queues, shard, force=force, **options)
    finally:
        signal.signal(signal.SIGTERM, previous)
    # Report the move now, because it is complete even if the check below fails.
    moved = f"Moved to shard {shard}. Restart the workers of these queues."
    Result(counts, (record_counts(counts), moved)).print(ctx.as_json)
    for queue in queues:
        if ctx.client.queue_stats(queue).paused:
            warn(f'queue "{queue}" was paused before the move. To resume it: pgq resume {queue}')


def _confirm_separations(check: Callable[[], list[Separation]]) -> bool:
    """Ask if the move separates follow-up queues, and again if more appear before the answer.

    Return whether the user has accepted a separation.
    """
    accepted: set[tuple[str, str]] = set()
    while True:
        found = check()
        pairs = {(one.origin, one.target) for one in found}
        if pairs <= accepted:
            return bool(accepted)
        affected = pluralize(sum(one.jobs for one in found), "job")
        if schedules := sum(one.schedules for one in found):
            affected += f" and {pluralize(schedules, 'schedule')}"
        confirm(f"Move the queues, and leave {affected} without a follow-up queue?", yes=False)
        accepted = pairs


@group.command()
@command()
def recover(
    ctx: Invocation, timeout: Annotated[Any, duration_option("Time to wait for locks.")] = "60s"
) -> Result:
    """Finish interrupted moves that have changed the route, and undo the others."""
    moves = router.recover(ctx.dsn, timeout=timeout, schema=ctx.schema, warn=warn)
    rows = [(", ".join(m.queues), "finished" if m.finished else "undone", m.shard) for m in moves]
    return Result(moves, Table(("queues", "move", "shard"), rows, if_empty="no interrupted moves"))


@group.command()
@command()
def shards(ctx: Invocation) -> Result:
    """List the shards and whether they are reachable."""
    found = router.shards(ctx.dsn, schema=ctx.schema)
    rows = [(s.shard, s.reachable, s.schema_version, s.conninfo, s.error) for s in found]
    names = ("shard", "reachable", "release", "address", "error")
    return Result(found, Table(names, rows, if_empty="no shards", wrap=True))


@group.command()
@command()
def grant(
    ctx: Invocation,
    role: Role,
    capabilities: Capabilities,
    password_stdin: Annotated[
        bool, typer.Option("--password-stdin", help="Read the role's shard password from stdin.")
    ] = False,
) -> Result:
    """Admit a role to the router and grant it capabilities on every shard."""
    password = sys.stdin.readline().rstrip("\r\n") if password_stdin else None
    if password == "":
        raise typer.BadParameter("--password-stdin was given but stdin has no password")
    for shard in router.grant(ctx.dsn, role, capabilities, password=password, schema=ctx.schema):
        warn(
            f'the router cannot log in to shard {shard.shard} as "{role}": {shard.error}. '
            "Pass the role's password with --password-stdin, or change the shard's pg_hba.conf."
        )
    return capabilities_changed(role, "granted", capabilities)
