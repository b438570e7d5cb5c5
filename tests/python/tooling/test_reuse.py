"""The fixtures detect a leaked session, and pass no state from one test to the next."""

import psycopg
import pytest

from support.fixtures import dbname_of, no_session_left
from support.postgres.sql import scalar

# The changes that a test may make, and a query whose result each would change.
CHANGES = {
    "rows": ("select pgq_sql.create_queue('q')", "select count(*) from pgq_sql.queues"),
    "ids": ("select nextval('pgq_sql.job_id_seq')", "select nextval('pgq_sql.job_id_seq')"),
    "installed rows": ("delete from pgq_sql.routine", "select count(*) from pgq_sql.routine"),
    "table": ("create table orders ()", "select to_regclass('orders')"),
    "temporary table": ("create temp table orders ()", "select to_regclass('orders')"),
    "function": (
        "alter function pgq_sql._now stable",
        "select pg_get_functiondef('pgq_sql._now'::regproc)",
    ),
    "privilege on a function": (
        "grant execute on function pgq_sql._now to public",
        "select has_function_privilege('pg_monitor', 'pgq_sql._now()', 'execute')",
    ),
    "schema": ("create schema shop", "select to_regnamespace('shop')"),
    "privilege": (
        "grant select on pgq_sql.job to public",
        "select has_table_privilege('pg_monitor', 'pgq_sql.job', 'select')",
    ),
    "statistics": (
        "analyze pgq_sql.job",
        "select reltuples from pg_class where oid = 'pgq_sql.job'::regclass",
    ),
    "setting": ("set work_mem = '77MB'", "show work_mem"),
    "lock": ("select pg_advisory_lock(1)", "select pg_advisory_unlock(1)"),
    "listener": ("listen orders", "select count(*) from pg_listening_channels()"),
}


@pytest.mark.parametrize(("change", "query"), CHANGES.values(), ids=CHANGES)
def test_a_change_does_not_reach_the_next_test(lend, template, change, query):
    results = []
    for _ in range(2):
        with lend(template) as dsn, psycopg.connect(dsn, autocommit=True) as conn:
            results.append(scalar(conn, query))
            conn.execute(change)
    assert results[0] == results[1]


def test_a_session_does_not_keep_a_removed_default(lend, template):
    with lend(template) as dsn, psycopg.connect(dsn, autocommit=True) as conn:
        conn.execute(f"alter database {dbname_of(dsn)} set work_mem = '77MB'")
        with psycopg.connect(dsn, autocommit=True) as changed:
            assert scalar(changed, "show work_mem") == "77MB"
            conn.execute(f"alter database {dbname_of(dsn)} reset all")
    with lend(template) as dsn, psycopg.connect(dsn) as one, psycopg.connect(dsn) as other:
        assert "77MB" not in (scalar(one, "show work_mem"), scalar(other, "show work_mem"))


def test_a_closed_database_refuses_connections(server, lend, template):
    with lend(template) as dsn:
        psycopg.connect(dsn).close()
    with lend(template) as dsn:
        server.execute(f"alter database {dbname_of(dsn)} allow_connections false")
        with pytest.raises(psycopg.OperationalError, match="not currently accepting"):
            psycopg.connect(dsn)


def test_a_new_connection_has_another_session(server, database):
    pids = set()
    for _ in range(3):
        with psycopg.connect(database) as conn:
            pids.add(scalar(conn, "select pg_backend_pid()"))
        no_session_left(server, dbname_of(database))
    assert len(pids) == 3


def test_a_leaked_session_is_reported(server, database):
    name = dbname_of(database)
    with psycopg.connect(database, application_name="forgotten") as conn:
        conn.execute("select 'the last query'")
        with pytest.raises(pytest.fail.Exception, match=r"'forgotten', idle in.*the last query"):
            no_session_left(server, name, 0.05)
    no_session_left(server, name)
