"""A restored database has the same schema and rows, and its queues keep working."""

from __future__ import annotations

from typing import TYPE_CHECKING, LiteralString

import psycopg
import pytest

from pgq_sql._db._launcher import installations
from support.catalog import read
from support.fixtures import CHOICE
from support.restore import assert_queues_work, copy, login, move, populate, programs, same_rows
from support.servers import Choice
from support.sql import scalar

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.catalog import Catalog
    from support.restore import Form
    from support.servers import Connection, Server


@pytest.fixture
def bindir(pytestconfig: pytest.Config) -> Path:
    found = programs(pytestconfig.stash[CHOICE])
    if found is None:
        pytest.skip("no pg_dump on PATH")
    return found


@pytest.mark.parametrize("form", ["plain", "custom"])
def test_a_restored_queue_works(
    form: Form,
    server: Server,
    conn: Connection,
    database: str,
    role: Callable[[], str],
    bindir: Path,
) -> None:
    user, password = login(role())
    before = populate(conn, user)
    with server.database() as name:
        target = server.dsn(name, server.owner)
        copy(database, target, form, bindir, bindir)
        with psycopg.connect(target, autocommit=True) as restored:
            assert schema(restored) == schema(conn)
            same_rows(restored, conn)
            assert_queues_work(restored, server.dsn(name, user, password), before)


def test_grant_access_restores_omitted_privileges(
    server: Server, conn: Connection, database: str, role: Callable[[], str], bindir: Path
) -> None:
    user, _ = login(role())
    populate(conn, user)
    with server.database() as name:
        target = server.dsn(name, server.owner)
        copy(database, target, "custom", bindir, bindir, "--no-privileges")
        with psycopg.connect(target, autocommit=True) as restored:
            assert schema(restored) != schema(conn)
            restored.execute("select pgq_sql.grant_access(%s, 'worker')", [user])
            assert schema(restored) == schema(conn)


def test_restore_into_a_newer_server(server: Server, bindir: Path) -> None:
    found = max(installations(), key=lambda each: each.major, default=None)
    if found is None or found.major <= server.version // 10000:
        pytest.skip("no newer server to restore into")
    newest = found.bindir
    newer = Choice(bindir=newest).start(in_memory=True)
    try:
        move(server, bindir, newer, newest)
    finally:
        newer.close()


def test_queues_work_with_a_publication_of_all_tables(
    server: Server, admin: Connection, conn: Connection, role: Callable[[], str]
) -> None:
    """Tools that copy a live database create such a publication."""
    admin.execute("set client_min_messages = error; create publication all_of_it for all tables")
    worker = role()
    before = populate(conn, login(worker)[0])
    assert_queues_work(conn, worker, before)
    assert scalar(conn, "select count(drop_queue(queue, force => true)) from queues") == 6


@pytest.mark.parametrize(
    "fault",
    [
        "alter table pgq_sql.job alter id restart",
        "update pgq_sql.dead_job set token = 0",
        "update pgq_sql.job set token = token + 1 where lease_until is not null",
        "delete from pgq_sql.dedup where key = 'w'",
        "alter function pgq_sql.claim set jit = on",
    ],
)
@pytest.mark.slow
def test_the_checks_detect_lost_data(
    conn: Connection, role: Callable[[], str], fault: LiteralString
) -> None:
    worker = role()
    before = populate(conn, login(worker)[0])
    conn.execute(fault)
    with pytest.raises((AssertionError, psycopg.errors.UniqueViolation)):
        assert_queues_work(conn, worker, before)


def schema(conn: Connection) -> Catalog:
    """Return the catalog without the parentheses and inheritance flags that a dump changes."""
    found = read(conn)
    for section, key in (("functions", "body"), ("constraints", "inherits")):
        for one in found[section].values():
            del one[key]
    return found
