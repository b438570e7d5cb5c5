"""An import into an existing queue puts no job below a watermark."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from support.postgres.servers import wait_for_lock


@pytest.fixture
def lines(client, conn):
    """The export of one job of the queue "q", which is empty again."""
    conn.execute("set search_path = pgq_sql")
    client.enqueue("q", 1)
    exported = list(client.export_jobs())
    client.purge_queue("q")
    return exported


def test_run_times_follow_the_lock_wait(lines, conn, connect):
    importer = connect()
    with ThreadPoolExecutor() as pool, conn.transaction():
        conn.execute("select _lock_queue_table()")
        imported = pool.submit(importer.execute, "select pgq_sql.import_jobs(%s)", [lines])
        wait_for_lock(conn, importer.info.backend_pid)
        waiting_at = conn.execute("select clock_timestamp()").fetchone()
    imported.result()
    assert conn.execute("select run_at > %s from jobs", waiting_at).fetchall() == [(True,)]


def test_an_open_import_is_a_producer(lines, client, conn, connect):
    no_producer = "select bool_and(_no_open_producer(id)) from lane"
    with connect(autocommit=False) as importer:
        client.import_jobs(lines, conn=importer)
        assert conn.execute(no_producer).fetchone() == (False,)
    assert conn.execute(no_producer).fetchone() == (True,)
