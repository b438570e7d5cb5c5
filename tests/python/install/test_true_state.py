"""A migration and its check report the objects that are installed, not only the version table."""

import json

import psycopg
import pytest

from pgq_sql._schema import _install
from support.install import plain_sql
from support.install.install_methods import NEWEST, ODD_SCHEMA, alembic, pgq, psql
from support.install.restore import login
from support.install.upgrade import PREVIOUS, column, value
from support.integrations.django_project import Project
from support.schema import catalog

pytestmark = pytest.mark.fresh


def rename(conn, name):
    conn.execute(
        psycopg.sql.SQL("alter schema pgq_sql rename to {}").format(psycopg.sql.Identifier(name))
    )


@pytest.mark.parametrize(("objects", "row"), [("0004", NEWEST), (NEWEST, "0004")])
def test_a_wrong_version_row_fails_with_the_remedy(empty_database, empty, objects, row):
    _install.migrate(empty_database, to=objects)
    empty.execute("update pgq_sql.alembic_version set version_num = %s", [row])
    before = catalog.read(empty)
    cause = f"says {row}, but its functions are those of release {objects}"
    for done in (
        psql(empty_database, text=plain_sql.upgrade().decode(), fails=True),
        alembic(empty_database, "upgrade", "head", fails=True),
        pgq(empty_database, "migrate", "--check", fails=True),
        pgq(empty_database, "migrate", fails=True),
    ):
        assert cause in done.out + done.err
    assert catalog.read(empty) == before
    empty.execute(done.err.partition("migrate again: ")[2])
    assert _install.migrate(empty_database) == _install.Change(objects, NEWEST)


def test_alembic_stamp_corrects_the_version_row(database):
    alembic(database, "stamp", "0004")
    pgq(database, "migrate", "--check", fails=True)
    alembic(database, "stamp", "head")
    pgq(database, "migrate", "--check")


def test_edited_and_added_functions_change_no_exit_code(database, conn):
    conn.execute("""
        create or replace function pgq_sql.schema_version() returns text return 'edited';
        alter function pgq_sql._finish_release set search_path = public, pg_temp;
        create function pgq_sql._mine() returns int set search_path = '' return 1""")
    pgq(database, "migrate", "--check")
    assert "nothing to do" in pgq(database, "migrate").out


@pytest.mark.parametrize("capability", ["producer", "worker", "observer", "control", "admin"])
def test_every_capability_can_check(database, conn, role, capability):
    dsn = role()
    conn.execute("select pgq_sql.grant_access(%s, %s)", [login(dsn)[0], capability])
    assert json.loads(pgq(dsn, "migrate", "--check", "--json").out)["start"] == NEWEST


def test_a_worker_can_wait_for_the_schema(database, conn, role):
    dsn = role()
    assert "needs a capability" in pgq(dsn, "migrate", "--check", fails=True).err
    conn.execute("select pgq_sql.grant_access(%s, 'worker')", [login(dsn)[0]])
    _install.migrate(database, to="0001", downgrade=True)
    waiting = pgq(dsn, "migrate", "--check", fails=True)
    assert (waiting.code, waiting.out) == (1, 'schema "pgq_sql" is at 0001\n')
    _install.migrate(database)
    pgq(dsn, "migrate", "--check")
    rename(conn, "other")
    renamed = pgq(dsn, "migrate", "--check", "--schema", "other", fails=True)
    assert renamed.err.endswith("Run: pgq migrate --schema other\n")


class TestRenamedSchema:
    def test_migrate_repairs_it(self, database, conn):
        conn.execute("alter function pgq_sql.ack set jit = on")
        conn.execute(
            "create function pgq_sql.mine() returns int set search_path = pgq_sql return 1"
        )
        conn.execute("comment on schema pgq_sql is 'Shared with pgq_sql'")
        conn.execute("create table pgq_sql.orders (); select pgq_sql.create_queue('q')")
        rename(conn, ODD_SCHEMA)
        schema = ("--schema", ODD_SCHEMA)

        assert 'still use "pgq_sql"' in pgq(database, "migrate", "--check", *schema, fails=True).err
        assert 'after a rename from "pgq_sql"' in pgq(database, "migrate", *schema).out
        pgq(database, "migrate", "--check", *schema)

        conn.execute("select set_config('search_path', quote_ident(%s), false)", [ODD_SCHEMA])
        assert value(conn, "select outcome from enqueue('q')") == "inserted"
        changed = column(conn, "select subject from doctor() where severity = 'error'")
        assert [subject.partition("(")[0] for subject in changed] == ["ack"]
        assert value(conn, "select proconfig from pg_proc where proname = 'mine'") == [
            "search_path=pgq_sql"
        ]

    def test_a_new_installation_under_the_former_name_warns(self, database, conn):
        conn.execute("select pgq_sql.create_queue('q')")
        rename(conn, "background")
        assert "schema background was renamed from pgq_sql" in pgq(database, "migrate").err
        conn.execute("select pgq_sql.create_queue('q')")
        pgq(database, "migrate", "--check", "--schema", "background", fails=True)
        pgq(database, "migrate", "--schema", "background")
        conn.execute("select background.enqueue('q')")
        assert value(conn, "select count(*) from background.jobs") == 1

    def test_a_route_that_replaces_no_function_fails(self, database, conn):
        rename(conn, "background")
        refused = alembic(database, "-x", "schema=background", "upgrade", "head", fails=True)
        assert "pgq migrate --schema 'background'" in refused.out + refused.err

    def test_django_repairs_it(self, database, conn, tmp_path):
        project = Project(tmp_path, database)
        project.manage("migrate")
        rename(conn, "background")
        project.write("settings.py", 'PGQ = {"SCHEMA": "background"}')
        project.manage("migrate")
        assert value(conn, "select background.create_queue('q')")

    @pytest.mark.lab
    def test_a_complete_upgrade_repairs_it(self, empty_database, empty):
        _install.migrate(empty_database, to=PREVIOUS)
        rename(empty, "background")
        with pytest.raises(psycopg.Error, match="schema background was renamed"):
            empty.execute(plain_sql.upgrade().replace(b":= 'pgq_sql';", b":= 'background';", 1))
        psql(
            empty_database, text=pgq(None, "sql", "--schema", "background", "--from", PREVIOUS).out
        )
        assert value(empty, "select background.create_queue('q')")
        assert (
            column(empty, "select finding from background.doctor() where severity = 'error'") == []
        )
