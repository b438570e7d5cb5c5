"""Updates and cleanup of monitoring data do not wait for other transactions."""

import pytest

pytestmark = pytest.mark.fresh

REPORT = """report_worker('w', '{q}', counts => '{"q": {"completed": 1}}')"""
CLOCK = """create or replace function _now() returns timestamptz language sql
    return timestamptz '2040-01-01 00:00+00' + interval '{} days'"""


@pytest.fixture
def other(conn, connect):
    """A second session, which fails if it waits for a lock. The clock is stopped."""
    conn.execute("set search_path = pgq_sql")
    conn.execute(CLOCK.format(0))
    conn.execute(f"select create_queue('q'), enqueue('q'), {REPORT}")
    return connect(options="-c search_path=pgq_sql -c lock_timeout=1s")


def test_concurrent_reports_are_both_counted(conn, other):
    with conn.transaction():
        conn.execute(f"select {REPORT}")
        other.execute("select " + REPORT.replace("'w'", "'second'"))
    assert conn.execute("select sum(completed) from queue_series('q')").fetchone() == (3,)


def test_drop_queue_does_not_wait_for_a_report(conn, other):
    with conn.transaction():
        conn.execute(f"select {REPORT}")
        assert other.execute("select drop_queue('q', force => true)").fetchone() == (1,)


def test_one_session_samples_a_minute(conn, other):
    conn.execute(CLOCK.format(2))
    with conn.transaction():
        conn.execute("select report_worker('first', '{q}')")
        other.execute("select report_worker('second', '{q}')")
    assert conn.execute("select backlog from queue_minute where queue_id > 0").fetchall() == [(1,)]


@pytest.mark.parametrize(
    ("table", "time"),
    [("queue_minute", "minute"), ("worker_report", "last_seen_at"), ("job_error", "failed_at")],
)
def test_sweep_leaves_locked_rows_to_the_next_sweep(conn, other, table, time):
    old_rows = f"select 1 from {table} where {time} < '2040-01-02'"
    conn.execute("select retry(job_id, token, error => 'e'), cancel(job_id) from claim('q', 'w')")
    conn.execute(CLOCK.format(2))
    with conn.transaction():
        assert conn.execute(f"{old_rows} for update").fetchall()
        other.execute("select sweep()")
    conn.execute(CLOCK.format(3))
    other.execute("select sweep()")
    assert conn.execute(old_rows).fetchall() == []


def test_a_report_skips_locked_task_figures_that_have_expired(conn, other):
    conn.execute(CLOCK.format(1))
    with conn.transaction():
        assert conn.execute("select from task_minute for update").rowcount == 1
        other.execute(f"select {REPORT}")
    assert conn.execute("select completed from task_stats('q')").fetchall() == [(1,)]
