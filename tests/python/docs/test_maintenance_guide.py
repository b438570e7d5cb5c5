"""Runs the statements with which maintenance.md returns disk space."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from support.pages import STATEMENT, code, queue_is_empty
from support.postgres.servers import wait_for_lock, wait_until
from support.postgres.sql import scalar

SECTION = "docs/howto/maintenance.md#Return disk space"
TIMEOUT, VACUUM = (statement for statement, _ in STATEMENT.findall(code(SECTION, "sql")))


def size(conn, measure="pg_total_relation_size"):
    return scalar(conn, f"select {measure}('pgq_sql.job')")


def test_the_space_returns_and_the_jobs_stay(conn):
    conn.execute("set search_path = pgq_sql")
    conn.execute("select create_queue('q', visibility_timeout => '1 h')")
    conn.execute("select count(*) from enqueue_many('q', array_fill('1'::jsonb, array[10000]))")
    delayed = scalar(conn, """select job_id from enqueue('q', '"delayed"', delay => '1 day')""")
    lease = conn.execute("select job_id, token from claim('q', 'w')").fetchone()
    while scalar(conn, "select count(*) from pop('q', 1000)"):
        pass
    spike, heap = size(conn), size(conn, "pg_relation_size")
    conn.execute("vacuum job")
    assert size(conn, "pg_relation_size") == heap

    def shrinks():
        conn.execute(TIMEOUT)
        conn.execute(VACUUM)
        return size(conn) < spike / 10

    # On a shared server, a transaction in another database can keep the rows for a moment.
    wait_until(shrinks, 60)

    assert scalar(conn, "select ack(%s, %s)", *lease) == "acked"
    conn.execute("""select promote(%s), enqueue('q', '"new"')""", [delayed])
    done = "select payload from claim('q', 'w', 9) where ack(job_id, token) = 'acked'"
    assert sorted(conn.execute(done)) == [("delayed",), ("new",)]
    assert queue_is_empty(conn)


def test_the_lock_and_its_timeout(conn, connect):
    producer, owner = connect(), connect()
    conn.execute("select pgq_sql.create_queue('q')")
    with ThreadPoolExecutor(1) as pool:
        with producer.transaction():
            producer.execute("select pgq_sql.enqueue('q')")
            conn.execute(TIMEOUT)
            with pytest.raises(psycopg.errors.LockNotAvailable):
                conn.execute(VACUUM)

            pid = owner.info.backend_pid
            vacuum = pool.submit(owner.execute, VACUUM)
            wait_for_lock(conn, pid, 60)
            awaited = "select mode from pg_locks where pid = %s and not granted"
            assert scalar(conn, awaited, pid) == "AccessExclusiveLock"
        vacuum.result()

    assert scalar(conn, "select count(*) from pgq_sql.pop('q')") == 1
