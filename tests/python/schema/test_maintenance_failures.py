"""Queue calls run no DDL, and maintenance that fails does not fail a claim."""

import psycopg
import pytest

from harness.races.interleaving import CLOCK
from support.install.install_methods import pgq

CLAIM = "select payload from pgq_sql.claim('q', 'w')"
HISTORY = "select count from pgq_sql.sweep() where task = 'history'"


@pytest.fixture
def due(conn):
    """A queue with a ready job and work for each step of maintenance. Returns the warnings."""
    conn.execute("""
        select pgq_sql.create_queue('q');
        select pgq_sql.enqueue('q', expires_in => '0'), pgq_sql.enqueue('q', '"ready"');
        select pgq_sql.schedule('s', 'q', every => '1 hour');
        update pgq_sql.schedule set due_at = now(), tick_at = now()""")
    warnings = []
    conn.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
    return warnings


@pytest.mark.parametrize("table", ["mark", "dead_job", "schedule"])
@pytest.mark.maintenance_may_fail
def test_an_error_becomes_a_warning(conn, due, table):
    conn.execute(f"""
        create function fail() returns trigger language plpgsql as $$ begin raise 'broken'; end $$;
        create trigger fail before insert or update on pgq_sql.{table} execute function fail()""")
    assert conn.execute(CLAIM).fetchall() == [("ready",)]
    assert due == ["queue maintenance failed: broken"]
    with pytest.raises(psycopg.errors.RaiseException, match="broken"):
        conn.execute("select pgq_sql.sweep()")


@pytest.mark.maintenance_may_fail
def test_a_locked_table_does_not_block_a_claim(conn, connect, due):
    connect(autocommit=False).execute("lock table pgq_sql.dead_job, pgq_sql.schedule")
    conn.execute("set statement_timeout = '10 s'")
    assert conn.execute(CLAIM).fetchall() == [("ready",)]
    assert "lock timeout" in due[0]


@pytest.mark.maintenance_may_fail
def test_leases_are_recovered_while_other_maintenance_fails(conn, connect, due):
    conn.execute("""
        create or replace function pgq_sql._now() returns timestamptz
          return current_setting('test.now')::timestamptz;
        set test.now = '2100-01-01 00:00'""")
    assert conn.execute(CLAIM).fetchall() == [("ready",)]
    connect(autocommit=False).execute("lock table pgq_sql.dead_job")
    claimed = []
    for second in ("00.5", "00.8", "01.1"):
        conn.execute(f"set test.now = '2100-01-01 00:01:{second}'")
        claimed += conn.execute(CLAIM).fetchall()
    assert ("ready",) in claimed
    assert len(due) == 1


def test_sweep_until_done_removes_all_expired_history(database, conn):
    conn.execute("""
        insert into pgq_sql.done_job (id, queue_id, priority, outcome, run_at, enqueued_at,
          settings, token, attempt, payload, done_at, keep_until)
        select i, 1, 0, 'acked', now(), now(), 1, 1, 1, '1', '2001-01-01',
          case i when 0 then date '2100-01-01' else '2002-01-01' end
        from generate_series(0, 100001) i""")
    pgq(database, "sweep", "--until-done")
    assert conn.execute("select id from pgq_sql.done_job").fetchall() == [(0,)]


def test_history_expires_without_ddl(conn, admin):
    conn.execute("""
        select pgq_sql.create_queue('q', keep_done => '1 day');
        select pgq_sql.enqueue('q'), pgq_sql.pop('q')""")
    conn.execute(CLOCK.read_text())
    admin.execute("""
        create function no_ddl() returns event_trigger language plpgsql
          as $$ begin raise 'no DDL'; end $$;
        create event trigger no_ddl on ddl_command_start execute function no_ddl()""")
    assert conn.execute(HISTORY).fetchone() == (0,)
    conn.execute("""
        set test.ahead = '3 days';
        select pgq_sql.reserve_sweep();  -- or the claim would delete the history
        select pgq_sql.alter_queue('q', keep_done => '40 days');
        select pgq_sql.enqueue('q'), pgq_sql.pop('q')""")
    assert [conn.execute(HISTORY).fetchone() for _ in range(2)] == [(1,), (0,)]
    conn.execute("reset test.ahead")
    assert conn.execute("select job_id from pgq_sql.done_jobs").fetchall() == [(2,)]
