"""A downgrade leaves no job that cannot get its signal or would repeat its steps."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from pgq_sql import Client
from pgq_sql._schema import _install
from support.install.upgrade import migrate, script, value
from support.postgres.servers import wait_for_lock

pytestmark = pytest.mark.before_release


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


def test_wait_that_a_downgrade_overtakes_fails(conn, connect):
    owner = connect(autocommit=False)
    owner.execute(script(_install.installed(owner), "0002"))
    pid = conn.info.backend_pid
    with ThreadPoolExecutor() as pool:
        wait = pool.submit(conn.execute, "select wait_for(1, 1, 'w')")
        wait_for_lock(connect(), pid)
        owner.commit()
        assert wait.exception().sqlstate == "JQ006"
    assert value(conn, "select state from jobs") == "running"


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


def test_release_0003_imports_a_sleeping_job(conn, database):
    conn.execute("""select wait_for_any(1, 1, 'nap', '{nap}', '1 h', null, '{"sleep": true}')""")
    lines = value(conn, "select array(select export_jobs())")
    conn.execute("select purge_queue('q')")
    migrate(conn, "0003")
    with Client(database) as client:
        client.import_jobs(lines)
        assert client.signal(2, "nap") == "delivered"


def test_release_0003_imports_a_queue_whose_retry_limit_was_given(conn, database):
    conn.execute("select create_queue('limited', retry_max_delay => '5 min'), enqueue('limited')")
    lines = value(conn, "select array(select export_jobs('{limited}'))")
    conn.execute("select drop_queue('limited', force => true)")
    migrate(conn, "0003")
    with Client(database) as client:
        assert client.import_jobs(lines)["job"] == 1
    limit = "select retry_max_delay::text from queues where queue = 'limited'"
    assert value(conn, limit) == "00:05:00"


def test_child_that_died_in_a_wait_under_0003_gets_its_signal_after_a_redrive(conn):
    migrate(conn, "0003")
    conn.execute("select enqueue('q', parent_id => 1)")
    conn.execute("select wait_for(job_id, token, 'w') from claim('q', 'w')")
    conn.execute("select dead_letter(1, 1)")
    migrate(conn, "0004")
    conn.execute("select signal(2, 'w'), redrive('{1}')")
    assert value(conn, "select array(select job_id from claim('q', 'w', 2))") == [2]
