"""What every command needs: connection options, a client, error reporting and exit codes."""

from __future__ import annotations

import os
import re
import shlex
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Annotated, NoReturn

import psycopg
import typer
from psycopg import sql

from .._db._conninfo import with_defaults
from .._schema import _install
from ..client import Client
from ..client._internal import database_of
from ..client._views import missing_shards
from ..errors import NotAllowed, QueueNotFound
from ._output import loads, single_line
from ._parsing import dumps

FAILED, USAGE, UNREACHABLE = 1, 2, 3

Dsn = Annotated[
    str,
    typer.Option(envvar="PGQ_DSN", help="Connection string. Default: libpq's PG* variables."),
]
Schema = Annotated[str, typer.Option(help="Schema in which pgq_sql is installed.")]
Yes = Annotated[bool, typer.Option("--yes", help="Do not ask for confirmation.")]
AsJson = Annotated[bool, typer.Option("--json", help="Print the result as one JSON document.")]


def fail(message: str, code: int) -> NoReturn:
    """Print a one-line error and exit with the given code."""
    print(f"pgq: {single_line(message)}", file=sys.stderr)
    sys.exit(code)


def warn(message: str) -> None:
    """Print a one-line warning."""
    print(f"pgq: warning: {single_line(message)}", file=sys.stderr)


def format_error(error: BaseException) -> str:
    """Format an error's message, detail and hint as one line."""
    diag = getattr(error, "diag", None)
    detail = getattr(error, "detail", None) or getattr(diag, "message_detail", None)
    line = _install.with_hint(error)
    if not detail:
        return line
    message = (getattr(diag, "message_primary", None) or str(error)).partition("\n")[0].rstrip(".")
    rest = line.removeprefix(message).removeprefix(".").strip()
    if isinstance(error, QueueNotFound) and (name := re.fullmatch(r'queue "(.*)"', detail)):
        rest = f"Create it with: pgq create {shlex.quote(name[1])}"
    return " ".join(f"{message}: {str(detail).rstrip('.')}. {rest}".split())


def is_unreachable(error: BaseException) -> bool:
    """Return whether the error is a connection failure or a server shutdown."""
    if isinstance(error, _install.Unreachable):
        return True
    code = getattr(error, "sqlstate", None)
    return isinstance(error, psycopg.OperationalError) and (
        code is None or code.startswith(("08", "57P"))
    )


def _dsn_hint(dsn: str) -> str:
    """Return a hint that names the source of the connection string."""
    if not dsn:
        return _install.WHERE
    return "Check PGQ_DSN." if dsn == os.environ.get("PGQ_DSN") else "Check --dsn."


@contextmanager
def connection_hint(dsn: str) -> Iterator[None]:
    """Add the source of the connection string to an `Unreachable` error."""
    try:
        yield
    except _install.Unreachable as error:
        error.hint = _dsn_hint(dsn)
        raise


def check_dsn(dsn: str, hint: str = "") -> None:
    """Raise `Unreachable` if the connection string is malformed."""
    try:
        with_defaults(dsn)
    except psycopg.ProgrammingError as error:
        raise _install.Unreachable(
            f"not a connection string: {_install.with_hint(error)}", hint=hint or _dsn_hint(dsn)
        ) from error


@contextmanager
def open_client(dsn: str, schema: str, capability: str) -> Iterator[Client]:
    """Open a client and check that the schema is installed and compatible."""
    check_dsn(dsn)
    with (
        grant_hint(dsn, schema, capability),
        Client(dsn, schema=schema, dumps=dumps, loads=loads) as client,
    ):
        try:
            client.check()
        except psycopg.OperationalError as error:
            if error.sqlstate is not None:
                raise
            raise _install.Unreachable(_install.with_hint(error), hint=_dsn_hint(dsn)) from error
        if capability == "observer":
            warn_of_missing_shards(client)
        yield client


def warn_of_missing_shards(client: Client) -> None:
    """Name the shards that a router omits from a call on all queues."""
    if missing := missing_shards(client):
        warn(missing)


@contextmanager
def grant_hint(dsn: str, schema: str, capability: str) -> Iterator[None]:
    """Add the required `grant_access` call to a `NotAllowed` error."""
    try:
        yield
    except NotAllowed as error:
        with Client(dsn) as client, database_of(client).borrow() as conn:
            ((role,),) = conn.execute("select current_user::text").fetchall()
            call = sql.SQL("select {}.grant_access({}, {})").format(
                sql.Identifier(schema),
                sql.Literal(role),
                sql.Literal(capability),
            )
            error.hint = f"Ask the schema's owner to run: {call.as_string(conn)}"
        raise


def confirm(question: str, *, yes: bool) -> None:
    """Ask for confirmation unless `--yes` was given. Fail if stdin is not a terminal."""
    if yes:
        return
    if not sys.stdin.isatty():
        raise typer.BadParameter(f"--yes is required when stdin is not a terminal: {question}")
    typer.confirm(single_line(question), abort=True, err=True)
