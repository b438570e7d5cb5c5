"""Both paths of _producer_clock lock the lane and its time bucket."""

from support.postgres.sql import scalar
from support.schema.injection import inject, redefine

LOCKS_ARE_FREE = """
select array[_lock_is_free(_lane_lock_key(id)), _lock_is_free(_bucket_lock_key(id, %s))] from lane
"""


def test_first_and_later_transactions_of_a_session_take_both_locks(conn, connect):
    # With this clock, the bucket cannot end during the call and force the slower path.
    inject(conn, redefine("_now", "return statement_timestamp();"))
    conn.execute("set search_path = pgq_sql; select create_queue('q')")
    producer = connect()
    for _ in range(2):
        with producer.transaction():
            clock = scalar(producer, "select statement_timestamp() from pgq_sql.enqueue('q')")
            assert scalar(conn, LOCKS_ARE_FREE, clock) == [False, False]
