"""Both paths of _producer_clock lock the lane and its time bucket."""

import pytest

from support.postgres.sql import scalar
from support.schema.injection import inject, redefine

ENQUEUE = "select statement_timestamp() from pgq_sql.enqueue('q')"
LOCKS_ARE_FREE = """
select array[_lock_is_free(_lane_lock_key(lane)), _lock_is_free(_bucket_lock_key(lane, %s))]
from queue q, _lane_id(q.id) lane where q.name = 'q'
"""


@pytest.fixture(autouse=True)
def queue_with_a_statement_clock(conn):
    # With this clock, the bucket cannot end during the call and force the slower path.
    inject(conn, redefine("_now", "return statement_timestamp();"))
    conn.execute("set search_path = pgq_sql; select create_queue('q')")


def test_first_and_later_transactions_of_a_session_take_both_locks(conn, connect):
    inject(conn, redefine("_register_producer", "raise 'the slower path was taken';"))
    producer = connect()
    for _ in range(2):
        with producer.transaction():
            assert scalar(conn, LOCKS_ARE_FREE, scalar(producer, ENQUEUE)) == [False, False]


def test_a_second_lane_gets_both_locks(conn, connect):
    conn.execute("select create_queue('other')")
    producer = connect()
    with producer.transaction():
        producer.execute("select pgq_sql.enqueue('other')")
        assert scalar(conn, LOCKS_ARE_FREE, scalar(producer, ENQUEUE)) == [False, False]
