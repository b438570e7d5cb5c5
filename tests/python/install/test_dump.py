"""A restored database has the same schema and rows, and its queues keep working.

An upgraded schema has the same dump as a new one.
"""

from __future__ import annotations

import re
import subprocess
from typing import TYPE_CHECKING, LiteralString

import psycopg
import pytest

from pgq_sql._local_server._launcher import installations
from pgq_sql._schema import _releases
from support.cases import lab
from support.fixtures import CHOICE
from support.install import plain_sql
from support.install.install_methods import INSTALL_METHODS, NEWEST, alembic
from support.install.restore import (
    assert_queues_work,
    copy,
    login,
    move,
    populate,
    programs,
    same_rows,
)
from support.install.upgrade import (
    OLDER,
    PREVIOUS,
    index_history,
    installed,
    migrate,
    previous_in_ci,
)
from support.postgres.servers import Choice
from support.postgres.sql import scalar
from support.schema.catalog import read

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.install.restore import Form
    from support.postgres.servers import Connection, Server
    from support.schema.catalog import Catalog

pytestmark = pytest.mark.fresh


@pytest.fixture(scope="module")
def bindir(pytestconfig: pytest.Config) -> Path:
    found = programs(pytestconfig.stash[CHOICE])
    if found is None:
        pytest.skip("no pg_dump on PATH")
    return found


@pytest.mark.parametrize("form", ["plain", pytest.param("custom", marks=pytest.mark.one_version)])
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
            pause = "update pgq_sql.schedules set paused = true returning next_run_at"
            assert set(restored.execute(pause)) == {(None,)}


def test_a_dump_has_no_fragile_white_space(database: str, bindir: Path) -> None:
    """Git can remove carriage returns, and dbmate trims the lines of its dump."""
    dump = subprocess.check_output([bindir / "pg_dump", "--schema-only", database])
    assert [line for line in dump.split(b"\n") if b"\r" in line or line != line.rstrip()] == []


@pytest.mark.lab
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


@pytest.mark.lab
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
@pytest.mark.lab
def test_the_checks_detect_lost_data(
    conn: Connection, role: Callable[[], str], fault: LiteralString
) -> None:
    worker = role()
    before = populate(conn, login(worker)[0])
    conn.execute(fault)
    with pytest.raises((AssertionError, psycopg.errors.UniqueViolation)):
        assert_queues_work(conn, worker, before)


@pytest.mark.parametrize("start", previous_in_ci([OLDER[0], PREVIOUS]))
@pytest.mark.lab
def test_an_upgraded_schema_dumps_like_a_new_one(
    start: str,
    server: Server,
    conn: Connection,
    database: str,
    role: Callable[[], str],
    bindir: Path,
) -> None:
    grants = {login(role())[0]: each for each in ("admin", "worker", "observer") * 2}
    setup = "".join(f"select pgq_sql.grant_access{grant};" for grant in grants.items())
    setup += """
        select pgq_sql.create_queue('q', keep_done => '3 days'), pgq_sql.enqueue('q');
        select pgq_sql.cancel(job_id) from pgq_sql.enqueue('q')"""
    conn.execute(setup.encode())
    with installed(server, start, setup) as name:
        dsn = server.dsn(name, server.owner)
        with psycopg.connect(dsn, autocommit=True) as old:
            migrate(old)
            index_history(old)
        upgraded, new = dump_entries(dsn, bindir), dump_entries(database, bindir)

    if start == PREVIOUS:
        assert upgraded == new
    assert sorted(map(sort_grants, upgraded)) == sorted(map(sort_grants, new))


@pytest.mark.one_version
def test_a_downgraded_schema_dumps_like_a_new_one(server, conn, database, role, bindir):
    admin, backup = (login(role())[0] for _ in range(2))
    setup = f"""select pgq_sql.grant_access('{admin}', 'admin');
        grant select on all tables in schema pgq_sql to {backup};
        grant select on all sequences in schema pgq_sql to {backup}"""
    conn.execute(setup)
    migrate(conn, PREVIOUS)
    with installed(server, PREVIOUS, setup) as name:
        new = dump_entries(server.dsn(name, server.owner), bindir)
    # The downgrade keeps what the newest release has added, for its running calls.
    with conn.transaction():
        conn.execute("set local search_path = pgq_sql")
        for statement in _releases.drop_kept(NEWEST):
            conn.execute(statement)
    assert dump_entries(database, bindir) == new


def test_the_file_of_changes_dumps_like_a_new_installation(server, conn, database, role, bindir):
    setup = f"select pgq_sql.grant_access('{login(role())[0]}', 'admin')"
    conn.execute(setup)
    with installed(server, PREVIOUS, setup) as name:
        with psycopg.connect(dsn := server.dsn(name, server.owner)) as old:
            old.execute(plain_sql.upgrade())
        assert dump_entries(dsn, bindir) == dump_entries(database, bindir)


@pytest.fixture(scope="module")
def dump_after_every_release(server, bindir):
    with server.database() as name:
        alembic(dsn := server.dsn(name, server.owner), "upgrade", "head")
        return dump_entries(dsn, bindir)


@pytest.mark.parametrize("method", ["pgq migrate", lab("pgq sql"), lab("plain SQL")])
@pytest.mark.one_version
def test_a_script_installs_what_the_releases_do(
    method, dump_after_every_release, empty_database, bindir, tmp_path
):
    """A script creates the current definitions directly, while Alembic runs every release."""
    INSTALL_METHODS[method].up(empty_database, "pgq_sql", tmp_path)
    assert dump_entries(empty_database, bindir) == dump_after_every_release


def sort_grants(entry: str) -> str:
    """Sort the statements of an ACL. The upgrades to 0002 and 0003 grant in no fixed order."""
    title, *lines = entry.splitlines()
    return "\n".join([title, *sorted(lines)]) if "; Type: ACL;" in title else entry


def dump_entries(dsn: str, bindir: Path) -> list[str]:
    """Return the output of pg_dump --schema-only, split before the name of each object."""
    text = subprocess.check_output([bindir / "pg_dump", "--schema-only", dsn], text=True)
    # The key of \restrict is random, and the defaults precede whichever table comes first.
    text = re.sub(r"(?m)^(\\(un)?restrict |SET default_table).*\n+", "", text)
    return text.split("--\n-- Name: ")


def schema(conn: Connection) -> Catalog:
    """Return the catalog without the inheritance flags that a dump changes."""
    found = read(conn)
    for one in found["constraints"].values():
        del one["inherits"]
    return found
