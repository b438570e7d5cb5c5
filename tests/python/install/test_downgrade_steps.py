"""A downgrade leaves no job that cannot get its signal or would repeat its steps."""

import psycopg
import pytest

from support.install.upgrade import column, migrate, value

pytestmark = [pytest.mark.fresh, pytest.mark.lab]


@pytest.fixture
def conn(conn):
    conn.execute("set search_path = pgq_sql")
    conn.execute("select create_queue('q', keep_done => '1 day'), enqueue('q')")
    conn.execute("select claim('q', 'w')")
    return conn


def test_downgrade_is_rejected_while_a_job_with_steps_can_run(conn):
    for call in ("wait_for(1, 1, 'w')", "dead_letter_job(1)", "redrive('{1}'), cancel(1)"):
        conn.execute(f"select {call}")
        with pytest.raises(psycopg.Error, match="such as job 1") as rejected:
            migrate(conn, "0002")
        conn.rollback()
        assert rejected.value.sqlstate == "JQ004"
    conn.execute("select restore_job(1), promote(1)")
    conn.execute("select ack(job_id, token) from claim('q', 'w')")
    migrate(conn, "0002")
    assert value(conn, "select schema_version()") == "0002"


def test_steps_do_not_prevent_the_removal_of_the_schema(conn):
    conn.execute("select wait_for(1, 1, 'w')")
    migrate(conn, "base")
    assert value(conn, "select to_regclass('job_step')") is None


def test_downgrade_to_0003_is_rejected_while_a_job_waits_for_several_signals(conn):
    conn.execute("select wait_for_any(1, 1, 'w', '{a,b}'), signal(1, 'b')")
    with pytest.raises(psycopg.Error, match="such as job 1") as rejected:
        migrate(conn, "0003")
    conn.rollback()
    assert rejected.value.sqlstate == "JQ004"
    conn.execute("select wait_for(job_id, token, 'w') from claim('q', 'w')")
    migrate(conn, "0003")
    assert value(conn, "select outcome from wait_for(1, 2, 'w')") == "signalled"


@pytest.mark.parametrize("by_export", [False, True])
def test_child_that_died_in_a_wait_under_0003_gets_its_signal_after_a_redrive(conn, by_export):
    migrate(conn, "0003")
    conn.execute("select enqueue('q', parent_id => 1)")
    conn.execute("select wait_for(job_id, token, 'w') from claim('q', 'w')")
    conn.execute("select dead_letter(1, 1)")
    lines = column(conn, "select export_jobs()")
    migrate(conn)
    if by_export:
        conn.execute("select discard_dead('{1,2}')")
        conn.execute("select import_jobs(%s)", [lines])
    parent, child = column(conn, "select job_id from dead_jobs order by 1")
    conn.execute("select signal(%s, 'w'), redrive(%s)", [child, [parent]])
    assert column(conn, "select job_id from claim('q', 'w', 2)") == [child]
