"""An upgrade from release 0010 omits the indexes of history. doctor and pgq migrate handle them."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import psycopg
import pytest

from support.commands.cli import pgq
from support.install.upgrade import column, index_history, installed, migrate, value
from support.postgres.servers import wait_until

SETUP = """
    select create_queue('q', keep_done => '30 days'), create_queue('short', keep_done => '1 day');
    select cancel(job_id) from enqueue('q')"""
FINDINGS = "select finding || ': ' || subject from doctor() where finding ~ '^index'"
VALID = """select count(*) from pg_index
    where indisvalid and indexrelid::regclass::text ~ '^done_job_.*_irregular$'"""
COPIES = "select relname::text from pg_class where relname ~ '_cc(new|old)'"
PARTITIONS = 18


@pytest.fixture(scope="module")
def template(server):
    """A database that a script has upgraded from 0010."""
    with installed(server, "0010", SETUP) as name:
        with psycopg.connect(server.dsn(name, server.owner), autocommit=True) as conn:
            migrate(conn)
        yield name


@pytest.fixture
def session(connect):
    return lambda: connect(options="-c search_path=pgq_sql -c statement_timeout=60s")


@pytest.fixture
def conn(session):
    return session()


@pytest.mark.lab
def test_pgq_migrate_upgrades_and_builds_them(server):
    with installed(server, "0010", SETUP) as name:
        pgq(dsn := server.dsn(name, server.owner), "migrate")
        with psycopg.connect(dsn, options="-c search_path=pgq_sql") as conn:
            assert value(conn, VALID) == PARTITIONS
            assert column(conn, FINDINGS) == []


@pytest.mark.lab
def test_the_hint_of_doctor_builds_them(conn):
    assert column(conn, FINDINGS) == ["index missing: indexes of history"]
    index_history(conn)
    assert value(conn, VALID) == PARTITIONS
    assert column(conn, FINDINGS) == []


def test_the_check_of_a_deployment_only_warns(database, conn):
    assert "the history lacks indexes" in pgq(database, "migrate", "--check").err
    pgq(database, "migrate")
    assert pgq(database, "migrate", "--check").err == ""


def test_the_check_only_warns_after_builds_that_timed_out(database, conn, session, monkeypatch):
    monkeypatch.setenv("PGOPTIONS", "-c lock_timeout=50ms")
    writer = session()
    with writer.transaction():
        writer.execute("select cancel(job_id) from enqueue('q')")
        # The first run leaves an invalid index, and the second an invalid copy of it.
        for _ in range(3):
            assert "indexes still need repair" in pgq(database, "migrate").out
        assert column(conn, COPIES) == ["done_job_long_irregular_ccnew"]
        assert "the history lacks indexes" in pgq(database, "migrate", "--check").err
    monkeypatch.delenv("PGOPTIONS")
    pgq(database, "migrate")
    assert column(conn, FINDINGS) == []


@contextmanager
def old_snapshot(reader):
    """Make every concurrent build wait, as a large table would."""
    with reader.transaction():
        reader.execute("set transaction isolation level repeatable read; select 1")
        yield


def test_repeated_timeouts_leave_one_copy(database, conn, session, monkeypatch):
    with old_snapshot(session()), monkeypatch.context() as patch:
        patch.setenv("PGOPTIONS", "-c lock_timeout=50ms")
        for _ in range(3):
            pgq(database, "migrate")
        patch.setenv("PGOPTIONS", "-c statement_timeout=3s")
        result = pgq(database, "migrate")
    assert "indexes still need repair" in result.out
    assert "timed out" in result.err
    assert column(conn, COPIES) == ["done_job_long_irregular_ccnew"]


def test_a_required_index_is_repaired_first(database, conn, session, monkeypatch):
    conn.execute("drop index job_expires")
    with old_snapshot(session()):
        monkeypatch.setenv("PGOPTIONS", "-c statement_timeout=3s")
        assert '"job_expires" timed out' in pgq(database, "migrate", fails=True).err


@pytest.mark.parametrize("timeout", ["0", "10min"])
def test_a_cancelled_build_fails_the_command(database, conn, session, monkeypatch, timeout):
    monkeypatch.setenv("PGOPTIONS", f"-c statement_timeout={timeout}")
    writer = session()
    cancel = """select count(pg_cancel_backend(pid)) from pg_stat_activity
        where %s = any (pg_blocking_pids(pid))"""
    with writer.transaction(), ThreadPoolExecutor() as pool:
        writer.execute("select cancel(job_id) from enqueue('q')")
        pool.submit(wait_until, lambda: value(conn, cancel, writer.info.backend_pid), 60)
        assert "was cancelled" in pgq(database, "migrate", fails=True).err
    pgq(database, "migrate")
    assert column(conn, FINDINGS) == []


def test_doctor_does_not_wait_for_a_truncation(conn, session):
    sweeper = session()
    with sweeper.transaction():
        sweeper.execute("select sweep(); lock table done_job_ring_03")
        conn.execute("set lock_timeout = '5 s'")
        assert column(conn, FINDINGS) == ["index missing: indexes of history"]


def test_a_build_blocks_no_ack_and_can_be_resumed(database, conn, session):
    writer = session()
    writer.execute("begin; select cancel(job_id) from enqueue('q')")
    conn.execute("set lock_timeout = '50 ms'")
    with pytest.raises(psycopg.errors.LockNotAvailable):
        index_history(conn)
    conn.execute("reset lock_timeout")
    assert "index invalid: indexes of history" in column(conn, FINDINGS)

    waits = "select count(*) from pg_stat_activity where %s = any (pg_blocking_pids(pid))"
    with ThreadPoolExecutor() as pool:
        build = pool.submit(index_history, session())
        try:
            wait_until(lambda: value(conn, waits, writer.info.backend_pid), 20)
            for queue in "q", "short":
                conn.execute("select enqueue(%s)", [queue])
                assert (
                    value(conn, "select ack(job_id, token) from claim(%s, 'w')", queue) == "acked"
                )
        finally:
            writer.commit()
        build.result()
    assert value(conn, VALID) == PARTITIONS
    assert column(conn, FINDINGS) == []
