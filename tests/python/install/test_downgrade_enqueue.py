"""An enqueue that a downgrade overtakes stores its job as requested."""

from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest

from support.install.upgrade import migrate, value
from support.postgres.servers import wait_for_lock

pytestmark = pytest.mark.before_release


@pytest.fixture
def across_downgrade(conn, connect):
    """Runs a call that waits for the dedup key `held` while the schema is downgraded."""
    conn.execute("set search_path = pgq_sql")
    conn.execute("select create_queue('q')")

    def run(call):
        producer = connect(autocommit=False)
        producer.execute("select pgq_sql.enqueue('q', dedup_key => 'held')")
        pid = conn.info.backend_pid
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(conn.execute, call)
            try:
                wait_for_lock(connect(), pid)
                migrate(connect(), "0005")
            finally:
                producer.rollback()
            waiting.result()

    return run


def test_batch_keeps_its_on_failure(conn, across_downgrade):
    across_downgrade("""
        select enqueue_many(
          'q', '{1}', dedup_keys => '{held}', options => '{"on_failure": {"queue": "q"}}')""")
    conn.execute("select dead_letter(job_id, token) from claim('q', 'w')")
    assert value(conn, "select array(select payload #> '{failure,arguments}' from jobs)") == [1]


def test_debounced_child_keeps_its_quiet_period(conn, across_downgrade):
    across_downgrade("""
        select enqueue_tree('{"queue": "q", "dedup_key": "held", "children": [
          {"dedup_key": "child", "dedup_mode": "debounce", "dedup_for": "1 hour"}]}')""")
    delay = value(conn, "select run_at - enqueued_at from jobs where dedup_key = 'child'")
    assert delay == timedelta(hours=1)
