"""The measurement of rewritten jobs in the lab's experiment `backlog`."""

import pytest

from harness.backlog import rewrites

CLAIM = "select from pgq_sql.claim('q', 'w', %s)"


@pytest.fixture
def jobs(conn):
    conn.execute("select pgq_sql.create_queue('q')")
    conn.execute("select pgq_sql.enqueue_many('q', array_fill('1'::jsonb, array[100]))")


@pytest.mark.fresh
def test_the_largest_call_counts_even_if_it_is_rolled_back(conn, jobs):
    rewrites.install(conn, conn.info.user)

    with conn.transaction(force_rollback=True):
        for n in (10, 30, 20):
            conn.execute(CLAIM, [n])
    conn.execute(CLAIM, [5])

    assert rewrites.most(conn) == 30
