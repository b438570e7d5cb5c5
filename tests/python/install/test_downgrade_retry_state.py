"""A downgrade leaves no live job that would start its own retries again."""

import psycopg
import pytest

from support.install.upgrade import migrate, value

pytestmark = [pytest.mark.fresh, pytest.mark.lab]


@pytest.fixture
def conn(conn):
    conn.execute("set search_path = pgq_sql")
    conn.execute("select create_queue('q', keep_done => '1 day'), enqueue('q')")
    conn.execute("select claim('q', 'w')")
    return conn


@pytest.mark.parametrize("progress", [None, '"text"', '{"celery": {"retries": 1}}'])
def test_downgrade_is_rejected_while_the_progress_lacks_the_count(conn, progress):
    conn.execute("select heartbeat(1, 1, progress => %s::jsonb)", [progress])
    conn.execute("select save_retry_state(1, 1, 2), release(1, 1)")
    with pytest.raises(psycopg.Error, match="such as job 1") as rejected:
        migrate(conn, "0006")
    conn.rollback()
    assert rejected.value.sqlstate == "JQ004"
    assert value(conn, "select retries from get_retry_state(1)") == 2


@pytest.mark.parametrize(
    "call",
    [
        """heartbeat(1, 1, progress => '{"celery": {"retries": 2}}'), release(1, 1)""",
        "save_retry_state(1, 1, 0)",
        "release(1, 1), cancel(1)",
        "dead_letter(1, 1)",
        "ack(1, 1)",
    ],
)
def test_downgrade_deletes_a_state_that_no_live_job_needs(conn, call):
    conn.execute("select save_retry_state(1, 1, 2, '1', 'error')")
    conn.execute(f"select {call}")
    migrate(conn, "0006")
    assert value(conn, "select schema_version()") == "0006"
    migrate(conn, "0007")
    assert value(conn, "select count(*) from get_retry_state(1)") == 0


def test_retry_state_does_not_prevent_the_removal_of_the_schema(conn):
    conn.execute("select save_retry_state(1, 1, 1)")
    migrate(conn, "base")
    assert value(conn, "select to_regclass('retry_state')") is None
