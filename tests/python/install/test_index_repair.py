"""doctor reports missing, invalid and bloated indexes, and pgq migrate repairs the first two."""

import json
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from pgq_sql._schema import _indexes
from support.commands.cli import pgq
from support.install.upgrade import column, value
from support.postgres.servers import wait_until

pytestmark = pytest.mark.fresh

DEFINITIONS = r"""
    select regexp_replace(pg_get_indexdef(indexrelid), 'INDEX \w+ ON', '') || indisprimary
    from pg_index i join pg_class c on c.oid = i.indexrelid
    where c.relnamespace = 'pgq_sql'::regnamespace and indisvalid order by 1"""
# Nothing reads the history of release 0001 through the indexes of its empty parent.
# test_history_indexes.py has the indexes of irregular jobs.
DROP_ALL = """
    select coalesce('alter table ' || i.indrelid::regclass || ' drop constraint ' || k.conname,
        'drop index ' || c.relname)
    from pg_index i join pg_class c on c.oid = i.indexrelid
    left join pg_constraint k on k.conindid = c.oid and k.contype = 'p'
    where c.relnamespace = 'pgq_sql'::regnamespace and not c.relispartition
      and c.relname !~ '^alembic|_irregular$'"""


@pytest.fixture
def conn(connect):
    return connect(options="-c search_path=pgq_sql -c statement_timeout=20s")


def findings(conn):
    query = "select severity, finding, subject from doctor() where finding ~ '^index'"
    return conn.execute(query).fetchall()


def test_every_index_is_reported_and_rebuilt(database, conn):
    before, drops = column(conn, DEFINITIONS), column(conn, DROP_ALL)
    conn.execute(";".join(drops))
    found = findings(conn)
    assert {row[2] for row in found} == {f'index "{drop.split()[-1]}"' for drop in drops}
    assert ("warning", "index missing", 'index "job_claim"') in found
    assert ("error", "index missing", 'index "queue_name"') in found
    assert "job_claim" in pgq(database, "migrate", "--check", fails=True).err
    assert json.loads(pgq(database, "migrate", "--json").out)["repaired"]
    assert column(conn, DEFINITIONS) == before
    assert findings(conn) == []
    assert "nothing to do" in pgq(database, "migrate").out


def test_a_repair_does_not_block_calls_and_can_be_resumed(database, conn, connect, monkeypatch):
    conn.execute("select create_queue('q'); drop index job_expires")
    producer = connect(autocommit=False)
    producer.execute("select pgq_sql.enqueue('q')")
    with monkeypatch.context() as patch:
        patch.setattr(_indexes, "WAIT", "50ms")
        assert "open transaction prevents" in pgq(database, "migrate").err
    conn.execute("set lock_timeout = '50ms'")
    with pytest.raises(psycopg.errors.LockNotAvailable):
        conn.execute("reindex index concurrently job_claim")
    conn.execute("reset lock_timeout")
    assert findings(conn) == [
        ("warning", "index invalid", 'index "job_claim_ccnew"'),
        ("warning", "index invalid", 'index "job_expires"'),
    ]
    waits = "select count(*) from pg_stat_activity where %s = any (pg_blocking_pids(pid))"
    with ThreadPoolExecutor() as pool:
        repair = pool.submit(list, _indexes.repair(database, "pgq_sql"))
        try:
            wait_until(lambda: value(conn, waits, producer.info.backend_pid), 20)
            conn.execute("select enqueue('q')")
            assert value(conn, "select ack(job_id, token) from claim('q', 'w')") == "acked"
            with pytest.raises(_indexes.Postponed, match="another session"):
                list(_indexes.repair(database, "pgq_sql"))
        finally:
            producer.commit()
        assert repair.result() == ["job_claim_ccnew", "job_expires"]
    assert findings(conn) == []


def test_a_running_reindex_and_other_tables_are_left_alone(database, conn, connect):
    conn.execute("select create_queue('q'); create table own (id integer primary key)")
    producer = connect(autocommit=False)
    producer.execute("select pgq_sql.enqueue('q'); insert into pgq_sql.own values (1)")
    with pytest.raises(psycopg.errors.LockNotAvailable):
        connect(options="-c lock_timeout=50ms").execute("reindex table concurrently pgq_sql.own")
    waits = "select count(*) from pg_stat_activity where %s = any (pg_blocking_pids(pid))"
    with ThreadPoolExecutor() as pool:
        reindex = pool.submit(connect().execute, "reindex index concurrently pgq_sql.job_claim")
        try:
            wait_until(lambda: value(conn, waits, producer.info.backend_pid), 20)
            assert findings(conn) == []
            assert "nothing to do" in pgq(database, "migrate").out
        finally:
            producer.commit()
        reindex.result()


def test_dead_rows_and_bloat(conn):
    conn.execute("insert into passed_over select g, null, g from generate_series(1, 350000) g")
    # Inserts that are reported after the analyze would count twice.
    conn.execute("select pg_stat_force_next_flush()")
    conn.execute("analyze passed_over")
    assert findings(conn) == [], "a large index is not bloated"
    conn.execute("delete from passed_over")
    conn.execute("select pg_stat_force_next_flush()")
    dead = "select subject from doctor() where finding = 'dead rows pile up'"
    assert column(conn, dead) == ["passed_over"]

    def vacuumed():
        conn.execute("vacuum passed_over")
        return findings(conn)

    wait_until(vacuumed, 30)
    assert findings(conn) == [("info", "index bloated", 'index "passed_over_queue"')]
    hint = value(conn, "select hint from doctor() where finding = 'index bloated'")
    conn.execute(hint.partition("run: ")[2])
    assert findings(conn) == []
