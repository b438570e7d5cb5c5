"""Shard numbers and unlogged storage in migrations, dumps and imports."""

import psycopg
import pytest
from alembic.operations import Operations
from alembic.runtime.migration import MigrationContext
from sqlalchemy import NullPool, create_engine

import pgq_sql.alembic
from pgq_sql._schema._install import migrate
from support.commands.cli import assert_usage_error, pgq
from support.postgres.sql import scalar

pytestmark = pytest.mark.fresh

RELATIONS = """select oid from pg_class
    where relnamespace = 'pgq_sql'::regnamespace and relkind in ('r', 'S')"""


def test_every_table_and_sequence_has_one_storage_class(conn):
    undecided = conn.execute(
        f"select r.oid::regclass::text from ({RELATIONS}) r"
        " left join pgq_sql._storage_classes(true) s on s.relation = r.oid"
        " group by r.oid having count(s.relation) <> 1"
    ).fetchall()
    assert undecided == [], "list each in sql/functions/install/_relation_classes.sql"


def test_logged_tables_have_no_other_column_that_could_name_a_job(conn):
    conn.execute("select pgq_sql.set_storage('unlogged')")
    columns = conn.execute(
        "select c.relname || '.' || a.attname from pg_class c"
        f" join pg_attribute a on a.attrelid = c.oid where c.oid in ({RELATIONS})"
        " and c.relpersistence = 'p' and a.attname ~ 'job|token|(^|_)ids?$'"
        " and a.attname <> 'queue_id'"
    )
    assert {name for (name,) in columns} == {
        "lane.id",
        # These jobs are on another shard, so a crash of this one does not end them.
        *("moved_jobs.first_id", "moved_jobs.last_id", "moved_jobs.job_ids"),
        "queue.id",
        "queue.dead_letter_queue_id",
        "schedule.last_job_id",  # cleared by _forget_lost_jobs
    }


@pytest.mark.parametrize("method", ["migrate", "sql", "alembic"])
def test_a_second_installation(database, conn, method):
    options = ("--schema", "hot", "--shard", "3", "--unlogged")
    if method == "migrate":
        pgq(database, "migrate", *options)
        assert "shard 3, unlogged" in pgq(database, "migrate", *options).out
    elif method == "sql":
        conn.execute(pgq(database, "sql", *options).out)
    else:
        engine = create_engine(
            "postgresql+psycopg://", creator=lambda: psycopg.connect(database), poolclass=NullPool
        )
        with engine.begin() as connection:
            op = Operations(MigrationContext.configure(connection))
            pgq_sql.alembic.upgrade(op, "0002", schema="hot", shard=3, unlogged=True)
    migrate(database, schema="hot")
    assert scalar(conn, "select hot._is_unlogged() and not pgq_sql._is_unlogged()")
    conn.execute("select hot.create_queue('q')")
    with conn.transaction(force_rollback=True):
        assert scalar(conn, "select job_id from hot.enqueue('q')") == 3 << 46
    assert scalar(conn, "select count(*) from hot.jobs") == 0


def test_rejected_options(database, conn):
    assert_usage_error("migrate --shard 128")
    assert_usage_error("migrate --check --unlogged")
    assert "needs release 0002" in pgq(database, "sql", "--to=0001", "--shard=1", fails=True).err
    conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q')")
    assert "has jobs" in pgq(database, "migrate", "--unlogged", fails=True).err


@pytest.mark.parametrize("call", ["set_shard(1)", "set_storage('unlogged')"])
def test_a_change_does_not_overlook_an_uncommitted_job(conn, connect, call):
    conn.execute("select pgq_sql.create_queue('q')")
    other = connect()
    other.execute("set lock_timeout = '10 ms'")
    with conn.transaction():
        conn.execute("select pgq_sql.enqueue('q')")
        with pytest.raises(psycopg.errors.LockNotAvailable):
            other.execute(f"select pgq_sql.{call}")
    other.execute("set default_transaction_isolation = 'repeatable read'")
    with pytest.raises(psycopg.errors.ActiveSqlTransaction):
        other.execute(f"select pgq_sql.{call}")


@pytest.mark.lab
def test_a_downgrade_keeps_jobs_and_range_and_makes_the_tables_logged(database, conn):
    migrate(database, shard=5, unlogged=True)
    conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q')")
    migrate(database, to="0001", downgrade=True)
    assert conn.execute(f"{RELATIONS} and relpersistence = 'u'").fetchall() == []
    conn.execute("select pgq_sql.enqueue('q')")
    migrate(database)
    assert scalar(conn, "select pgq_sql.shard_number()") == 5
    assert scalar(conn, "select array_agg(job_id >> 46) from pgq_sql.jobs") == [5, 5]


def test_imported_jobs_get_ids_of_the_target(database, conn):
    migrate(database, shard=127)
    migrate(database, schema="hot", shard=2, unlogged=True)
    conn.execute("select pgq_sql.create_queue('q')")
    conn.execute("select pgq_sql.enqueue('q', parent_id => job_id) from pgq_sql.enqueue('q')")
    pgq(database, "import", "-", "--schema=hot", text=pgq(database, "export").out)
    jobs = conn.execute("select job_id, parent_id from hot.jobs order by 1").fetchall()
    assert jobs == [(2 << 46, None), ((2 << 46) + 1, 2 << 46)]
