"""`pgq doctor`: the database's health checks, plus those that need a client."""

from __future__ import annotations

import secrets
import time
from collections.abc import Iterator

import psycopg
import typer
from psycopg import sql

from .._schema import _install
from ..client import Client
from ..client._internal import database_of
from ..errors import VersionMismatch
from ..models import Finding
from ..worker._internal import PROBE_CHANNEL, TIMINGS
from ._base import FAILED, AsJson, Dsn, Schema, is_unreachable, open_client
from ._output import print_json
from ._tables import print_table

PROBE_TIMEOUT = TIMINGS.probe_timeout
MAX_CLOCK_SKEW = 2.0
"""The largest clock difference that is not reported, in seconds."""
CLOCK_SAMPLES = 3


def doctor(dsn: Dsn = "", schema: Schema = _install.SCHEMA, as_json: AsJson = False) -> None:
    """Run health checks and suggest fixes. Exit with 1 if a finding is an error."""
    try:
        with open_client(dsn, schema, "observer") as client:
            findings = [*client.doctor(), *_check_clocks(client)]
            if not client.is_router():  # workers listen on their shards
                findings += _check_notifications(client)
    except VersionMismatch as error:
        findings = [Finding("error", "does not fit", "schema", str(error), error.hint or "")]
    if as_json:
        print_json(findings)
    elif findings:
        print_table(
            ("severity", "finding", "subject", "detail", "hint"),
            (
                (item.severity, item.finding, item.subject, item.detail, item.hint)
                for item in findings
            ),
            wrap=True,
        )
    else:
        print("no problems found in the schema, notifications or clocks")
    if any(item.severity == "error" for item in findings):
        raise typer.Exit(FAILED)


def _check_clocks(client: Client) -> Iterator[Finding]:
    offset, margin = min(
        (_clock_offset(client) for _ in range(CLOCK_SAMPLES)), key=lambda sample: sample[1]
    )
    if abs(offset) - margin > MAX_CLOCK_SKEW:
        direction = "behind" if offset > 0 else "ahead of"
        yield Finding(
            "warning",
            "clocks differ",
            "this machine",
            f"its clock is {abs(offset):.1f} s {direction} the database's",
            "Synchronize the clocks: clients compute run_at, but the database compares it.",
        )


def _clock_offset(client: Client) -> tuple[float, float]:
    """Return how far the database clock is ahead, and the margin of error, in seconds."""
    local_time, before = time.time(), time.monotonic()
    ((server_time,),) = database_of(client).query(
        "select extract(epoch from clock_timestamp())::float8"
    )
    half = (time.monotonic() - before) / 2
    return server_time - local_time - half, half


def _check_notifications(client: Client) -> Iterator[Finding]:
    """Check that a listening connection receives a notification sent from another one."""
    channel, token = sql.Identifier(PROBE_CHANNEL), secrets.token_hex(8)
    try:
        with database_of(client).connect() as listener:
            listener.execute(sql.SQL("listen {}").format(channel))
            database_of(client).query(f"select pg_notify('{PROBE_CHANNEL}', '{token}')")
            # Workers and concurrent runs of doctor use the same channel.
            received = any(
                item.payload == token for item in listener.notifies(timeout=PROBE_TIMEOUT)
            )
            # Behind a pooler, the server session outlives this connection.
            listener.execute(sql.SQL("unlisten {}").format(channel))
            if received:
                return
            detail = "a test notification was not received, probably because of a pooler"
    except psycopg.Error as error:
        if is_unreachable(error):
            raise
        detail = f"LISTEN failed: {_install.with_hint(error)}"
    yield Finding(
        "warning",
        "no notifications",
        "LISTEN",
        detail,
        "Workers will only poll. Set --listener-dsn to a direct connection to the server.",
    )
