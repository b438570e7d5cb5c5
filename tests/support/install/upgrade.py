"""Support for the upgrade tests: databases at older releases, and migration scripts."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from typing import Any

import psycopg
import pytest

from pgq_sql._schema import _install, _releases
from support.install.install_methods import NEWEST
from support.postgres.servers import Server

Connection = psycopg.Connection[Any]

OLDER = _releases.path()[1:-1]
"""The releases before the newest one."""

PREVIOUS = OLDER[-1]

# An upgrade from 0010 or earlier omits these indexes, as test_history_indexes.py verifies.
# The sample data has jobs that have just died.
UNEXPECTED_FINDINGS = """select * from pgq_sql.doctor()
    where subject <> 'indexes of history' and finding <> 'jobs are dying' """
RETIRED = [key.name for key in _releases.retired(NEWEST) if key.kind == "function"]
"""The functions that the newest release has only for running calls of the previous one."""


def oldest_and_previous_in_ci(releases=OLDER, *, previous=()):
    """Return test parameters for releases. Those between the first and the previous one leave CI.

    An upgrade from the first runs the statements of all later ones, so CI repeats only that case on
    a second server. `previous` has further marks for the case of the previous release.
    """
    cases = [releases[0]]
    for release in releases[1:]:
        marks = [pytest.mark.lab] if release < PREVIOUS else previous
        cases.append(pytest.param(release, marks=[*marks, pytest.mark.one_version]))
    return cases


def previous_in_ci(releases=OLDER, *, also=None):
    """Return test parameters for releases. Of those before the previous one, CI has only `also`."""
    return [
        pytest.param(one, marks=pytest.mark.lab if one < PREVIOUS and one != also else ())
        for one in releases
    ]


@cache
def script(start: str, end: str) -> bytes:
    """Return the statements of `pgq sql` without its final COMMIT. A removal is forced."""
    statements = _install.script(_install.SCHEMA, start, end, force=end == "base")
    return "\n\n".join(("begin;", _install.READ_COMMITTED, *statements, "")).encode()


def migrate(conn: Connection, end: str = NEWEST) -> None:
    """Run the migration script on an autocommit connection, and commit it."""
    conn.execute(script(_install.installed(conn), end))
    conn.commit()


def index_history(conn: Connection) -> None:
    """Build the indexes that an upgrade from 0010 or earlier omits, as doctor's hint says."""
    query = "select hint from pgq_sql.doctor() where subject = 'indexes of history'"
    for hint in column(conn, query):
        for statement in hint.partition("run: ")[2].split("; "):
            conn.execute(statement.encode())


@contextmanager
def installed(server: Server, release: str, setup: str = "") -> Iterator[str]:
    """Create a database at `release`, run `setup` in it, and yield its name."""
    with server.database(server.template_of(release), prefix="pgq_template") as name:
        with psycopg.connect(server.dsn(name, server.owner), autocommit=True) as conn:
            conn.execute(f"set search_path = pgq_sql; {setup}".encode())
        yield name


def column(conn: Connection, query: str, *values: object) -> list[Any]:
    """Return the first column of every row."""
    return [row[0] for row in conn.execute(query.encode(), values or None)]


def value(conn: Connection, query: str, *values: object) -> Any:
    """Return the first column of the only row."""
    (only,) = column(conn, query, *values)
    return only
