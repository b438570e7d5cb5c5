"""`flush` empties the tables of jobs, in whichever release of the schema the database has."""

import pytest

from pgq_sql._schema._install import migrate
from pgq_sql._sql_interface._catalog import FLUSHED_TABLES
from support.guards import assert_lists
from support.postgres.sql import scalar

KEPT = """
    access_grant alembic_version import_id import_line lane mark named_limit queue queue_option
    remote_subscription routine subscription
""".split()  # noqa: SIM905


def test_each_table_is_either_emptied_or_kept(conn):
    tables = conn.execute("""
        select relname::text from pg_class
        where relnamespace = 'pgq_sql'::regnamespace and relkind in ('r', 'p')
          and not relispartition
    """)
    assert_lists(
        "_relation_classes.sql as flushed, or KEPT in this file",
        KEPT,
        {name for (name,) in tables} - set(FLUSHED_TABLES),
    )


@pytest.mark.parametrize("release", [None, "0012"])
def test_flush_deletes_the_jobs_and_keeps_the_queue(project, conn, release):
    conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q'), pgq_sql.pause_queue('q')")
    if release:
        migrate(project.dsn, to=release, downgrade=True)
    project.manage("flush", "--no-input")
    assert scalar(conn, "select count(*) from pgq_sql.jobs") == 0
    assert conn.execute("select queue, paused from pgq_sql.queues").fetchall() == [("q", False)]


def test_flush_works_without_the_schema(project, conn):
    conn.execute("drop schema pgq_sql cascade")
    assert project.manage("flush", "--no-input").stderr == ""
