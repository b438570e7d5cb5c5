"""The command `pgq`.

Exit codes: 0 done, 1 failed, 2 wrong usage, 3 database not reachable, 130 interrupted.
"""

from __future__ import annotations

import io
import os
import sys
from importlib.metadata import version as version_of
from typing import Annotated, cast

import psycopg

from .._schema import _install
from .._schema._releases import BASE, path
from ..errors import PgqError, VersionMismatch

try:
    import typer

    from . import _doctor, _enqueue, _inspect, _manage, _schedules, _topics, _worker
    from ._base import (
        FAILED,
        UNREACHABLE,
        USAGE,
        AsJson,
        Dsn,
        Schema,
        explain,
        fail,
        lost,
        reaching,
    )
    from ._demo import demo
    from ._output import clean, print_json
except ModuleNotFoundError as error:
    sys.exit(f"pgq needs {error.name}: pip install 'pgq_sql[cli]'")

app = typer.Typer(
    name="pgq",
    invoke_without_command=True,
    add_completion=False,
    pretty_exceptions_enable=False,
)

Start = Annotated[str, typer.Option("--from", help="The release that is there.")]
End = Annotated[str, typer.Option("--to", help="A release such as 0001, or head, or base (none).")]
Check = Annotated[bool, typer.Option("--check", help="Change nothing; exit 1 if there is work.")]
Downgrade = Annotated[
    bool, typer.Option("--downgrade", help="Go back to --to, which loses data; base removes all.")
]


def migrate(
    dsn: Dsn = "",
    to: End = _install.HEAD,
    schema: Schema = _install.SCHEMA,
    check: Check = False,
    downgrade: Downgrade = False,
    as_json: AsJson = False,
) -> None:
    """Install, upgrade or repair the schema, in one transaction."""
    if downgrade and to == _install.HEAD:
        raise typer.BadParameter("--downgrade needs --to: a release, or base to remove the schema")
    if check:
        _check(dsn, schema, _install.resolve(to), as_json)
        return
    with reaching(dsn):
        change = _install.migrate(dsn, to=to, schema=schema, downgrade=downgrade)
    if as_json:
        repaired = {"repaired": True} if change.repaired else {}
        print_json({"schema": schema, "start": change.start, "end": change.end, **repaired})
    elif change.start == change.end:
        done = "repaired its privileges and records" if change.repaired else "nothing to do"
        print(f'schema "{schema}" is at {change.end}: {done}')
    else:
        print(f'schema "{schema}" went from {change.start} to {change.end}')


def _check(dsn: str, schema: str, target: str, as_json: bool) -> None:
    def report(release: str) -> None:
        if as_json:
            print_json({"schema": schema, "start": release, "end": target})
        else:
            print(f'schema "{schema}" is at {release}')

    with reaching(dsn), _install.connect(dsn) as conn:
        try:
            state = _install.status(conn, schema)
        except VersionMismatch:
            report(_install.installed(conn, schema))
            raise
    report(state.release)
    if state.release != target and state.release in path():
        fail(f"{target} is wanted. Run: pgq migrate", FAILED)
    if state.damaged:
        fail("its privileges or installation records need repair. Run: pgq migrate", FAILED)


def sql(
    start: Start = BASE,
    to: End = _install.HEAD,
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Print what migrate would run, for somebody else to run."""
    first, last = _install.resolve(start), _install.resolve(to)
    script = ["begin;", _install.READ_COMMITTED, *_install.script(schema, first, last), "commit;"]
    if as_json:
        print_json({"schema": schema, "start": first, "end": last, "statements": script})
        return
    if isinstance(sys.stdout, io.TextIOWrapper):  # a schema's name may not fit its encoding
        sys.stdout.reconfigure(encoding="utf-8")
    print("-- One transaction. With psql: psql -v ON_ERROR_STOP=1 -f FILE", end="\n\n")
    print(*script, sep="\n\n")


def version(as_json: AsJson = False) -> None:
    """Print the version of the package and the release of the schema that it is made for."""
    package, release = version_of("pgq_sql"), _install.resolve(_install.HEAD)
    if as_json:
        print_json({"package": package, "schema_release": release})
    else:
        print(f"pgq_sql {package}, schema release {release}")


def _version_only(asked: bool) -> None:
    if asked:
        version()
        raise typer.Exit


@app.callback()
def root(
    context: typer.Context,
    _version: Annotated[
        bool,
        typer.Option("--version", is_eager=True, callback=_version_only, help="As `pgq version`."),
    ] = False,
) -> None:
    """A job queue in PostgreSQL."""
    if context.invoked_subcommand is None:
        print(context.get_help())
        raise typer.Exit(USAGE)


for panel, commands in {
    "Install": (migrate, sql, version),
    "Look": (*_inspect.commands, *_topics.looking, *_doctor.commands),
    "Act": (
        _manage.create,
        *_enqueue.commands,
        *_topics.acting,
        *_manage.commands,
    ),
    "Work": (_worker.worker, demo),
}.items():
    for command in commands:
        app.command(rich_help_panel=panel)(command)
app.add_typer(_schedules.group, name="schedules", rich_help_panel="Act")


def main() -> None:
    """Run the command; errors that are not bugs come out as one line."""
    try:
        _run()
    finally:
        try:
            sys.stdout.flush()
        except BrokenPipeError:
            # Who reads has enough. Python would flush once more, and complain.
            os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
            sys.exit(FAILED)


_Wrong = cast("type[typer.BadParameter]", typer.BadParameter.__base__)
"""Any wrong usage, also what typer finds."""


def _run() -> None:
    try:
        # Not as typer would end it, with errors in boxes.
        sys.exit(app(standalone_mode=False))
    except _Wrong as error:
        message = clean(error.format_message()).removeprefix("Invalid value: ").rstrip(". ")
        message = message[:1].lower() + message[1:] + ("" if message.endswith("?") else ".")
        command = error.ctx.command_path if error.ctx else "pgq"
        fail(f"{message} See {command} --help.", USAGE)
    except typer.Abort:
        fail("nothing was done", FAILED)
    except (PgqError, psycopg.Error) as error:
        if lost(error):
            fail(explain(error), UNREACHABLE)
        fail(explain(error), USAGE if isinstance(error, _install.UnknownRelease) else FAILED)
