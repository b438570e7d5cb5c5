"""A heartbeat cannot renew an expired lease whose capacity a claim has reused."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from support.postgres.servers import wait_for_lock
from support.postgres.sql import scalar
from support.schema.injection import inject, redefine

# All sessions see a change of the sequence at once, even within a statement.
SHARED_CLOCK = """
create sequence pgq_sql.hours_ahead minvalue 0;
select setval('pgq_sql.hours_ahead', 0);
create or replace function pgq_sql._now() returns timestamptz language sql volatile
return clock_timestamp() + pg_sequence_last_value('pgq_sql.hours_ahead') * interval '1 hour'
"""
CLAIM = "select job_id from pgq_sql.claim('q', 'w', 1, '1 hour')"
HEARTBEAT = "select outcome from pgq_sql.heartbeat(1, 1, '5 hours')"


@pytest.mark.fresh
def test_heartbeat_that_began_before_the_expiry_is_lost(conn, connect):
    conn.execute(SHARED_CLOCK)
    inject(conn, redefine("_maintain_for_claim", "return true;"))
    conn.execute("select pgq_sql.create_queue('q', max_running => 1)")
    conn.execute("select pgq_sql.enqueue_many('q', '{1,2}')")
    assert scalar(conn, CLAIM) == 1
    claimer, worker = connect(), connect()
    with ThreadPoolExecutor() as pool:
        with claimer.transaction():
            claimer.execute("select from pgq_sql.job where id = 1 for update")
            heartbeat = pool.submit(scalar, worker, HEARTBEAT)
            wait_for_lock(conn, worker.info.backend_pid)
            conn.execute("select setval('pgq_sql.hours_ahead', 2)")
            assert scalar(claimer, CLAIM) == 2
        assert heartbeat.result() == "lost"
