"""Commands that install the schema, report versions, and grant and revoke capabilities."""

import shlex
from collections.abc import Callable
from functools import partial
from typing import Annotated

import psycopg
import typer

from ..._schema import _indexes, _install, _plain
from ..._schema._releases import BASE, path
from ..._schema._storage import Storage
from ..._schema._versions import PACKAGE
from ...client import Client
from ...client._internal import database_of
from ...client._new_queues import describe_changes
from ...errors import VersionMismatch
from .._command import Invocation, Result, command
from .._connection import OWNER, connection_hint
from .._host import current_host
from .._input.options import Capabilities, Role
from .._operations.changes import capabilities_changed
from .._output.messages import FAILED, USAGE, fail, warn
from .._output.values import escape, use_utf8

TasksPath = Annotated[
    str | None,
    typer.Argument(metavar="[MODULE:TASKS]", help="Also create and update these tasks' queues."),
]
Start = Annotated[str, typer.Option("--from", help="The installed release.")]
End = Annotated[
    str, typer.Option("--to", help="Target: a release such as 0001, head (latest) or base (none).")
]
Check = Annotated[
    bool, typer.Option("--check", help="Change nothing. Exit with 1 if a migration is needed.")
]
Downgrade = Annotated[
    bool,
    typer.Option(
        "--downgrade", help="Allow a downgrade, which can lose data. base drops the schema."
    ),
]
Force = Annotated[
    bool, typer.Option("--force", help="Remove the schema even if it has live or dead jobs.")
]
Shard = Annotated[
    int | None,
    typer.Option(
        "--shard", min=0, max=127, help="The shard number, which sets the range of job ids."
    ),
]
Unlogged = Annotated[
    bool,
    typer.Option("--unlogged", help="Use unlogged tables. A crash or failover deletes all jobs."),
]
NoTransaction = Annotated[
    bool,
    typer.Option(
        "--no-transaction",
        help="Print one statement for a migration tool, without BEGIN and COMMIT.",
    ),
]


@command()
def migrate(
    ctx: Invocation,
    tasks: TasksPath = None,
    to: End = _install.HEAD,
    check: Check = False,
    downgrade: Downgrade = False,
    force: Force = False,
    shard: Shard = None,
    unlogged: Unlogged = False,
) -> Result | None:
    """Install, upgrade or repair the schema.

    The change is one transaction, after which the command repairs the indexes.

    With MODULE:TASKS, a second transaction creates the tasks' missing named limits and queues, and
    applies their declared settings. The database and the schema default to those of the tasks'
    client, or to PGQ_DSN if that client uses a pool. On a router, only the limits and queues
    change, one at a time.
    """
    _validate_target(to, check=check, downgrade=downgrade)
    _validate_force(to, force=force)
    if check and (shard is not None or unlogged):
        raise typer.BadParameter("--check cannot be combined with --shard or --unlogged")
    migrate_schema = partial(_migrate_schema, ctx, to, downgrade, force, shard, unlogged)
    if tasks is not None:
        ctx.reject("with MODULE:TASKS", "to", "downgrade")
        return _migrate_tasks(ctx, tasks, None if check else migrate_schema)
    if check:
        _check(ctx, _install.resolve(to))
        return None
    return migrate_schema()


def _migrate_tasks(
    ctx: Invocation, reference: str, migrate_schema: Callable[[], Result] | None
) -> Result | None:
    """Migrate the schema and then the queues, or without `migrate_schema` only check both."""
    from .._operations import declared_queues  # it imports the worker, which is slow

    if host := current_host.get():
        fail(f"{host.name} migrate takes no argument. It applies the project's queues.", USAGE)
    declared = declared_queues.load_declarations(ctx, reference)
    if declared_queues.is_router(ctx, reference):
        ctx.reject("on a router", "check", "shard", "unlogged")
        schema = Result({"schema": ctx.schema}, f'schema "{escape(ctx.schema)}" is a router')
    elif migrate_schema:
        schema = migrate_schema()
    else:
        _check(ctx, _install.resolve(_install.HEAD))
        limits, queues = declared_queues.apply(ctx, declared, keep=False)
        if pending := "; ".join(
            f"these {kind} are not as declared: {', '.join(names)}"
            for kind, names in (("limits", limits), ("queues", queues))
            if names
        ):
            fail(f"{pending}. Run: pgq migrate {reference}", FAILED)
        return None
    limits, queues = declared_queues.apply(ctx, declared, keep=True)
    assert isinstance(schema.value, dict)
    assert isinstance(schema.text, str)
    lines = describe_changes(limits, queues) or ["The queues are as declared"]
    return Result({**schema.value, "limits": limits, "queues": queues}, [schema.text, *lines])


def _migrate_schema(
    ctx: Invocation, to: str, downgrade: bool, force: bool, shard: int | None, unlogged: bool
) -> Result:
    storage = ([] if shard is None else [f"shard {shard}"]) + (["unlogged"] if unlogged else [])
    with connection_hint(ctx.dsn):
        change = _install.migrate(
            ctx.dsn,
            to=to,
            schema=ctx.schema,
            downgrade=downgrade,
            force=force,
            shard=shard,
            unlogged=unlogged,
        )
    if host := current_host.get():
        host.after_migrate()
    indexes, complete = _repair_indexes(ctx)
    text = _describe_change(change, storage + _describe_repairs(change, indexes, complete=complete))
    repaired = {"repaired": True} if change.repaired or change.former_name or indexes else {}
    return Result(
        {"schema": ctx.schema, "start": change.start, "end": change.end, **repaired},
        f'schema "{escape(ctx.schema)}" {text}',
    )


def _validate_target(to: str, *, check: bool, downgrade: bool) -> None:
    host = current_host.get()
    if host and not check and (downgrade or to != _install.HEAD):
        fail(f"{host.name} migrate installs only the latest release. {host.release_hint}", USAGE)
    if downgrade and to == _install.HEAD:
        raise typer.BadParameter("--downgrade needs --to: a release, or base to remove the schema")


def _validate_force(to: str, *, force: bool) -> None:
    if force and to != BASE:
        raise typer.BadParameter("--force applies only to a removal, with --to base")


def _repair_indexes(ctx: Invocation) -> tuple[list[str], bool]:
    """Return the repaired indexes, and whether those are all that needed it."""
    names: list[str] = []
    try:
        with connection_hint(ctx.dsn):
            names.extend(_indexes.repair(ctx.dsn, ctx.schema))
    except _indexes.Postponed as error:
        # The migration has committed, so an open transaction must not fail a deployment.
        warn(_install.with_hint(error))
        return names, False
    return names, True


def _describe_repairs(change: _install.Change, indexes: list[str], *, complete: bool) -> list[str]:
    repairs = []
    if change.former_name:
        repairs.append(f'repaired its functions after a rename from "{escape(change.former_name)}"')
    repairs += [f"repaired index {escape(name)}" for name in indexes]
    if not complete:
        repairs.append("indexes still need repair")
    if change.repaired and change.start == change.end:
        repairs.append("repaired its privileges and records")
    return repairs


def _describe_change(change: _install.Change, details: list[str]) -> str:
    if change.start == change.end:
        return f"is at {change.end}: {', '.join(details) or 'nothing to do'}"
    text = f"went from {change.start} to {change.end}"
    return f"{text}: {', '.join(details)}" if details else text


def _check(ctx: Invocation, target: str) -> None:
    def report(release: str) -> None:
        text = f'schema "{escape(ctx.schema)}" is at {release}'
        Result({"schema": ctx.schema, "start": release, "end": target}, text).print(ctx.as_json)

    with connection_hint(ctx.dsn), _install.connect(ctx.dsn) as conn:
        try:
            state = _install.status(conn, ctx.schema)
        except VersionMismatch:
            report(_install.installed(conn, ctx.schema))
            raise
        except psycopg.errors.InsufficientPrivilege as error:
            hint = "The role needs a capability, which the owner can give with pgq grant."
            raise _install.InstallError(str(error.diag.message_primary), hint=hint) from error
        broken = [] if state.former_name else _indexes.broken(conn, ctx.schema)
    report(state.release)
    hint = "Run: pgq migrate"
    if state.former_name:
        former = escape(state.former_name)
        # Without the option, the command would install another queue under the former name.
        hint += f" --schema {escape(shlex.quote(ctx.schema))}"
        fail(f'the schema was renamed, and its functions still use "{former}". {hint}', FAILED)
    if state.release != target and state.release in path():
        fail(f"the schema is not at {target}. {hint}", FAILED)
    if state.damaged:
        fail(f"the schema's privileges or installation records need repair. {hint}", FAILED)
    if names := ", ".join(index.name for index in broken if not index.is_optional):
        fail(f"these indexes need repair: {names}. {hint}", FAILED)
    if broken:
        warn(f"the history lacks indexes that speed up searches. {hint}")


@command(dsn=None)
def sql(
    ctx: Invocation,
    start: Start = BASE,
    to: End = _install.HEAD,
    force: Force = False,
    shard: Shard = None,
    unlogged: Unlogged = False,
    no_transaction: NoTransaction = False,
) -> Result:
    """Print an SQL script that has the effect of migrate."""
    _validate_force(to, force=force)
    first, last = _install.resolve(start), _install.resolve(to)
    storage = Storage(shard, unlogged)
    if no_transaction:
        header, script = [], [_plain.script(ctx.schema, first, last, storage, force=force)]
    else:
        header = ["-- One transaction. With psql: psql -v ON_ERROR_STOP=1 -f FILE"]
        statements = _install.script(ctx.schema, first, last, storage, force=force)
        script = ["begin;", _install.READ_COMMITTED, *statements, "commit;"]
    use_utf8()  # the locale may not cover the schema's name
    return Result(
        {"schema": ctx.schema, "start": first, "end": last, "statements": script},
        "\n\n".join([*header, *script]),
    )


@command(dsn=None, schema=None)
def version(_: Invocation) -> Result:
    """Print the versions of the package and its schema.

    The schema version is the latest release that the package includes.
    """
    package, release = PACKAGE, _install.resolve(_install.HEAD)
    text = f"pgq_sql {package}, schema release {release}"
    return Result({"package": package, "schema_release": release}, text)


@command(OWNER)
def grant(ctx: Invocation, role: Role, capabilities: Capabilities) -> Result:
    """Grant capabilities to a role.

    Only the schema's owner can do this.
    """
    _change_access(ctx.client, "grant_access", role, capabilities)
    return capabilities_changed(role, "granted", capabilities)


@command(OWNER)
def revoke(ctx: Invocation, role: Role, capabilities: Capabilities) -> Result:
    """Revoke capabilities from a role.

    Only the schema's owner can do this.
    """
    _change_access(ctx.client, "revoke_access", role, capabilities)
    return capabilities_changed(role, "revoked", capabilities)


def _change_access(client: Client, method: str, role: str, capabilities: list[str]) -> None:
    with database_of(client).transaction() as conn:
        for capability in capabilities:
            getattr(client, method)(role, capability, conn=conn)
