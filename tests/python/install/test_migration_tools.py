"""Real migration tools install and upgrade the queue with the files in sql/plain.

CI installs and upgrades with knex, which also rewrites `?` in the text. `make lab` runs the rest.
"""

import psycopg
import pytest

from support.install import plain_sql
from support.install.install_methods import NEWEST, pgq
from support.install.migration_tools import TOOLS, ActiveRecord, Dbmate, Knex
from support.install.programs import require
from support.install.restore import assert_queues_work, populate
from support.install.upgrade import PREVIOUS, column, value
from support.pages import text_of
from support.schema import catalog

INSTALL = plain_sql.install().decode()
UPGRADE = plain_sql.upgrade().decode()

# Fails only the first time. The new table shows where the search path leads.
AFTERWARDS = "create table afterwards as select 1 / (nextval('public.attempts') - 1)"


@pytest.fixture
def release():
    return PREVIOUS


def each(*tools):
    cases = [
        pytest.param(tool, id=tool.name, marks=() if tool is Knex else pytest.mark.lab)
        for tool in tools
    ]
    return pytest.mark.parametrize("project", cases, indirect=True)


@pytest.fixture
def project(request, tmp_path):
    tool = request.param
    require(tool.is_installed(), f"run `{tool.remedy}`")
    return tool(tmp_path)


@pytest.fixture
def target(empty_database):
    """A connection to the database that the tool migrates."""
    with psycopg.connect(empty_database, autocommit=True) as conn:
        yield conn


def applied(project, conn):
    return value(conn, f"select count(*) from {project.history}")


def fail_and_repeat(project, dsn, conn):
    """Run the only migration twice. The first time, it fails after the queue's file."""
    before = catalog.read(conn)
    conn.execute("create sequence public.attempts")
    failed = project.migrate(dsn, fails=True)
    assert value(conn, "select is_called from public.attempts"), failed.out + failed.err
    assert catalog.read(conn) == before
    assert applied(project, conn) == 0

    project.migrate(dsn)
    assert applied(project, conn) == 1
    schemas = "select schemaname from pg_tables where tablename = 'afterwards'"
    assert column(conn, schemas) == ["public"]


def assert_a_job_runs(conn):
    conn.execute("select pgq_sql.create_queue('q')")
    conn.execute("select pgq_sql.enqueue('q')")
    assert value(conn, "select pgq_sql.ack(job_id, token) from pgq_sql.claim('q', 'w')") == "acked"
    assert column(conn, "select * from pgq_sql.doctor()") == []


@each(*TOOLS)
def test_an_installation_is_part_of_the_migration(
    project, empty_database, target, installed_catalog
):
    project.add(INSTALL, AFTERWARDS)
    fail_and_repeat(project, empty_database, target)
    assert catalog.read(target) == installed_catalog
    assert_a_job_runs(target)


@each(*TOOLS)
def test_an_upgrade_is_part_of_the_migration_and_keeps_the_jobs(
    project, server, old_database, connect
):
    target = connect(old_database)
    worker, password = server.create_role()
    try:
        before = populate(target, worker)
        jobs = "select (job_id, queue, payload)::text from pgq_sql.all_jobs order by job_id"
        stored = column(target, jobs)

        project.add(UPGRADE, AFTERWARDS)
        fail_and_repeat(project, old_database, target)
        assert value(target, "select pgq_sql.schema_version()") == NEWEST
        assert column(target, jobs) == stored
        assert_queues_work(target, server.dsn(target.info.dbname, worker, password), before)
    finally:
        server.drop_role(worker, target.info.dbname)


@pytest.mark.lab
@each(*TOOLS)
@pytest.mark.parametrize("first", [PREVIOUS, NEWEST])
def test_the_history_replays_on_a_new_database(
    project, first, empty_database, target, installed_catalog
):
    """The first migration has the installation file of its time, or a newer one."""
    project.add(pgq(None, "sql", "--no-transaction", "--to", first).out, "create table one ()")
    project.add(UPGRADE, "alter table public.one add column two int")
    project.migrate(empty_database)
    assert applied(project, target) == 2
    assert catalog.read(target) == installed_catalog
    assert_a_job_runs(target)


@each(ActiveRecord, Dbmate)
def test_the_dumped_structure_works_after_a_repair(
    project, server, empty_database, installed_catalog
):
    project.add(INSTALL, "create table one ()")
    project.migrate(empty_database)
    project.dump(empty_database)
    with server.database() as name:
        dsn = server.dsn(name, server.owner)
        project.load(dsn)
        with psycopg.connect(dsn, autocommit=True) as conn:
            conn.execute("select pgq_sql.repair()")
            assert catalog.read(conn)["functions"] == installed_catalog["functions"]
            assert_a_job_runs(conn)
            project.add(UPGRADE, "drop table public.one")
            project.migrate(dsn)
            assert applied(project, conn) == 2


@pytest.mark.parametrize("tool", TOOLS, ids=lambda tool: tool.name)
def test_the_guide_shows_the_tested_line(tool):
    rows = text_of("docs/howto/migration-tools.md").splitlines()
    (row,) = (row for row in rows if row.startswith(f"| {tool.name} "))
    assert f"`{tool.line.format('db/install.sql')}`" in row
