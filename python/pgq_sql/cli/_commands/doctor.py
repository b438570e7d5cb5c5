"""`pgq doctor`: the database's health checks, plus those that need a client."""

import secrets
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from operator import attrgetter
from threading import Timer

import psycopg
from psycopg import sql

from ..._schema import _install
from ...client import Client
from ...client._internal import database_of
from ...errors import PgqError, VersionMismatch
from ...models import Finding
from ...worker._internal import PROBE_CHANNEL, TIMINGS
from .._command import Invocation, Result, command
from .._connection import warn_of_missing_shards
from .._host import current_host
from .._output.messages import is_unreachable, print_note
from .._output.tables import Table

MAX_CLOCK_SKEW = 2.0
"""The largest clock difference that is not reported, in seconds."""
CLOCK_SAMPLES = 3
_WITHOUT_PYTHON = "The files in sql/plain install and upgrade the schema without Python."

NOTE_AFTER = 5.0
"""The number of seconds after which the command says what it is waiting for."""
PROBE_TIMEOUT = TIMINGS.probe_timeout
PROBE_LOCK_TIMEOUT = "2s"
SKIPPED_ON_ROUTER = Finding(
    "info",
    "check skipped",
    "shards",
    "the notifications and clocks of the shards cannot be tested through a router",
    "Run pgq doctor on each shard, with the connection string that its workers use.",
)
SKIPPED_WHILE_LOCKED = Finding(
    "info",
    "check skipped",
    "LISTEN",
    "a test notification could not be sent, because other sessions kept the lock of NOTIFY",
    "Find out what delays their commits, such as an absent synchronous standby.",
)


@command("observer")
def doctor(ctx: Invocation) -> Result:
    """Run health checks and suggest fixes.

    Exit with 1 if a finding is an error.
    """
    try:
        with _waiting_for("the database"):
            # `ctx.client` would wait for all shards at once.
            client = ctx.cleanup.enter_context(ctx.connect())
        if is_router := client.is_router():
            _wait_for_shards(client)
        with _waiting_for("the database's health checks"):
            warn_of_missing_shards(client)
            findings = [*client.doctor(), *_check_clocks(client)]
        if is_router:
            findings.append(SKIPPED_ON_ROUTER)
        else:
            findings += _check_notifications(client)
    except VersionMismatch as error:
        hint = error.hint or ""
        if error._migration_helps:
            host = current_host.get()
            hint = host.migrate_hint if host else f"{hint} {_WITHOUT_PYTHON}"
        findings = [Finding("error", "does not fit", "schema", str(error), hint)]
    names = ("severity", "finding", "subject", "detail", "hint")
    table = Table(names, map(attrgetter(*names), findings), wrap=True)
    text = table if findings else "no problems found in the schema, notifications or clocks"
    return Result(findings, text, failed=any(item.severity == "error" for item in findings))


@contextmanager
def _waiting_for(subject: str) -> Iterator[None]:
    """Name the subject on stderr if the block takes long."""
    timer = Timer(NOTE_AFTER, print_note, [f"pgq: waiting for {subject}"])
    timer.start()
    try:
        yield
    finally:
        timer.cancel()


def _wait_for_shards(client: Client) -> None:
    """Call each shard separately, in order to name one that does not answer."""
    query = database_of(client).query
    for (shard,) in query("select number from {schema}.shard order by number"):
        # The health checks report a shard that fails.
        with _waiting_for(f"shard {shard}"), suppress(PgqError, psycopg.Error):
            query(
                "select 1 as n from {schema}._on_shard_number(%(shard)s::int, false)", shard=shard
            )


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


def _send_probe(client: Client, token: str) -> bool:
    """Send a test notification. Return False if the lock of NOTIFY remains unavailable."""
    try:
        database_of(client).query(
            f"select set_config('lock_timeout', '{PROBE_LOCK_TIMEOUT}', true),"
            f" pg_notify('{PROBE_CHANNEL}', '{token}')"
        )
    except psycopg.errors.LockNotAvailable:
        return False
    return True


def _check_notifications(client: Client) -> Iterator[Finding]:
    """Check that a listening connection receives a notification sent from another one."""
    channel, token = sql.Identifier(PROBE_CHANNEL), secrets.token_hex(8)
    try:
        with database_of(client).connect() as listener:
            listener.execute(sql.SQL("listen {}").format(channel))
            is_sent = _send_probe(client, token)
            # Workers and concurrent runs of doctor use the same channel.
            received = is_sent and any(
                item.payload == token for item in listener.notifies(timeout=PROBE_TIMEOUT)
            )
            # Behind a pooler, the server session outlives this connection.
            listener.execute(sql.SQL("unlisten {}").format(channel))
            if received:
                return
            if not is_sent:
                yield SKIPPED_WHILE_LOCKED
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
