"""Repairs missing and invalid indexes while the queues run."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import astuple, dataclass
from typing import Any

import psycopg
from psycopg import sql

from .._db._timeouts import LIFT_SESSION_DURATION_LIMITS
from . import _install

_Connection = psycopg.Connection[Any]

WAIT = "30s"
"""How long a concurrent build waits for an older transaction, unless lock_timeout is set."""
_BRIEF_WAIT, _BRIEF_TRIES, _BRIEF_PAUSE = "100ms", 20, 0.4
"""Calls queue behind a request for a table lock, so it is made briefly and then repeated."""
_CLOCK_TOLERANCE = 0.99
"""The client's clock can be slightly slower than the server's."""


class Postponed(_install.InstallError):
    """Another session or a time limit prevents the repair for now."""


@dataclass(frozen=True, slots=True)
class BrokenIndex:
    """A row of `_broken_indexes`."""

    name: str
    table: str
    kind: str
    definition: str

    @property
    def is_optional(self) -> bool:
        """Whether a successful upgrade can leave the index missing or invalid."""
        # A second build that times out leaves an invalid copy of the index.
        is_copy = self.kind == "leftover" and self.name.startswith(f"{self.table}_irregular_")
        return self.kind == "history" or is_copy


def broken(conn: _Connection, schema: str) -> list[BrokenIndex]:
    """Return the indexes to repair. Only the owner of a schema at the latest release sees any."""
    if _install.installed(conn, schema) != _install.resolve(_install.HEAD):
        return []
    if not _install.can_call(_install.runner(conn), schema, "_broken_indexes"):
        return []
    query = sql.SQL("select index_name, table_name, kind, definition from {}() order by 1")
    rows = conn.execute(query.format(sql.Identifier(schema, "_broken_indexes")))
    return [BrokenIndex(*row) for row in rows]


def repair(dsn: str | None, schema: str) -> Iterator[str]:
    """Repair each broken index and yield its name. A later call resumes an interrupted one."""
    with _install.connect(dsn) as conn:
        conn.autocommit = True
        if not broken(conn, schema):
            return
        with _repairing(conn, schema):
            # A repair that is postponed must not keep the queues from a required index. Each build
            # that fails leaves an invalid copy, so the earlier copies are dropped before it.
            for index in sorted(
                broken(conn, schema), key=lambda one: (one.is_optional, one.kind != "leftover")
            ):
                try:
                    _repair(conn, schema, index)
                except (psycopg.errors.LockNotAvailable, psycopg.errors.DeadlockDetected) as error:
                    raise Postponed(
                        f'an open transaction prevents the repair of index "{index.name}"',
                        hint="Run pgq migrate again when it has ended.",
                    ) from error
                yield index.name


@contextmanager
def _repairing(conn: _Connection, schema: str) -> Iterator[None]:
    """Exclude other repairs, and set the session's time limits."""
    key = f"pgq_sql indexes {schema}"
    # A session that waited here would hold a snapshot, for which the other's build would wait.
    locked = conn.execute("select pg_try_advisory_lock(hashtextextended(%s, 0))", [key])
    if locked.fetchone() != (True,):
        raise Postponed("another session is repairing the indexes", hint="Wait until it ends.")
    try:
        conn.execute(LIFT_SESSION_DURATION_LIMITS)
        conn.execute(
            "select set_config(name, %s, false) from pg_settings"
            " where name = 'lock_timeout' and setting = '0'",
            [WAIT],
        )
        yield
    finally:
        if not conn.broken:  # behind a pooler, the server session outlives this connection
            conn.execute("reset all")
            conn.execute("select pg_advisory_unlock(hashtextextended(%s, 0))", [key])


def _repair(conn: _Connection, schema: str, index: BrokenIndex) -> None:
    """Run the statements that doctor's hint shows."""
    query = sql.SQL("select statement, blocks from {}({}, {}, {}, {})")
    call = query.format(sql.Identifier(schema, "_index_repair"), *astuple(index))
    for statement, blocks in conn.execute(call).fetchall():
        if blocks:
            _briefly(conn, statement)
        else:
            _concurrently(conn, index, statement)


def _concurrently(conn: _Connection, index: BrokenIndex, statement: str) -> None:
    """Run a statement that blocks no call, but can take long."""
    query = "select setting::integer from pg_settings where name = 'statement_timeout'"
    ((limit_ms,),) = conn.execute(query).fetchall()
    started = time.monotonic()
    try:
        conn.execute(statement.encode())
    except psycopg.errors.QueryCanceled as error:
        # A timeout and a cancel have the same SQLSTATE.
        if not 0 < limit_ms * _CLOCK_TOLERANCE <= (time.monotonic() - started) * 1000:
            raise _install.InstallError(
                f'the repair of index "{index.name}" was cancelled',
                hint="Run pgq migrate again to resume it.",
            ) from error
        # A limit that suits the upgrade can be too short to index a large history.
        kind = Postponed if index.is_optional else _install.InstallError
        raise kind(
            f'the repair of index "{index.name}" timed out',
            hint="Run pgq migrate again, without a statement_timeout.",
        ) from error


def _briefly(conn: _Connection, statement: str) -> None:
    """Run a statement that locks a table but changes only the catalog."""
    for remaining in reversed(range(_BRIEF_TRIES)):
        try:
            with conn.transaction():
                conn.execute("select set_config('lock_timeout', %s, true)", [_BRIEF_WAIT])
                # lock_timeout applies to each partition, and this limit to all of them.
                conn.execute("set local statement_timeout = '800ms'")
                conn.execute(statement.encode())
        except (psycopg.errors.LockNotAvailable, psycopg.errors.QueryCanceled) as error:
            if not remaining:
                raise psycopg.errors.LockNotAvailable(str(error)) from error
            time.sleep(_BRIEF_PAUSE)
        else:
            return
