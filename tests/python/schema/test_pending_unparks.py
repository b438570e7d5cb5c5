"""Maintenance reads a bounded number of a queue's pending unparks."""

import pytest

from support.postgres.sql import scalar

READ = """select pg_stat_get_xact_tuples_returned('passed_over'::regclass)
    + pg_stat_get_xact_tuples_returned('passed_over_queue'::regclass)"""


@pytest.mark.alone
def test_a_backlog_is_not_counted_and_is_continued(conn):
    conn.execute("set search_path = pgq_sql; select create_queue('q')")
    conn.execute("insert into passed_over (queue_id, group_key) select 1, generate_series(1, 5000)")
    with conn.transaction():
        before = scalar(conn, READ)
        conn.execute("select _open_claim_budget(), poll_queues('{q}')")
        assert scalar(conn, "select _sweep_batch(1, 10)")
        assert scalar(conn, READ) - before < 500
    assert scalar(conn, "select count(*) from passed_over") == 4990
