"""Concurrent calls after the server has emptied the tables of an unlogged installation.

These tests simulate the loss. faults/test_unlogged.py crashes a real server.
"""

import pytest

from support.postgres.servers import wait_for_lock, wait_until
from support.postgres.sql import Call, scalar
from support.schema.injection import BLOCK, blocked_call, inject, wrap

pytestmark = pytest.mark.fresh

ENQUEUE = "select job_id from pgq_sql.enqueue('q')"
LOSE_JOBS = "delete from pgq_sql.job; select setval('pgq_sql.lost_ids', 0, false)"
ID_GAP = 1_000_000


@pytest.fixture(autouse=True)
def unlogged_queue(conn):
    conn.execute("select pgq_sql.set_storage('unlogged'), pgq_sql.create_queue('q')")
    conn.execute(ENQUEUE)


def test_producers_wait_while_the_ids_are_advanced(conn, connect):
    """Otherwise two sessions would call setval, and one could move the sequence backwards."""
    conn.execute(LOSE_JOBS)
    inject(conn, wrap("_start_epoch", before=BLOCK))
    second = connect()
    asleep = "select wait_event = 'PgSleep' from pg_stat_activity where pid = %s"
    with blocked_call(conn, connect(), ENQUEUE) as first:
        other = Call(second, ENQUEUE)
        wait_until(lambda: scalar(conn, asleep, second.info.backend_pid))
    ids = {first.end(), other.end()}
    assert len(ids) == 2
    assert all(ID_GAP < job_id < 2 * ID_GAP for job_id in ids)


def test_a_rollback_does_not_undo_the_new_epoch(conn, connect):
    conn.execute(LOSE_JOBS)
    first = connect()
    with first.transaction(force_rollback=True):
        undone = scalar(first, ENQUEUE)
    assert undone > ID_GAP
    assert [scalar(each, ENQUEUE) for each in (first, connect())] == [undone + 1, undone + 2]


def test_a_change_to_unlogged_waits_for_a_check_that_found_logged_storage(conn, connect):
    conn.execute(f"select pgq_sql.set_storage('logged'); {LOSE_JOBS}")
    inject(conn, wrap("_is_unlogged", after=BLOCK))
    owner = connect()
    with blocked_call(conn, connect(), "select pgq_sql._handle_failover()") as check:
        change = Call(owner, "select pgq_sql.set_storage('unlogged')")
        wait_for_lock(conn, owner.info.backend_pid)
    assert (check.end(), change.end()) == ("", "")
    assert scalar(connect(), ENQUEUE) < ID_GAP


def test_sweep_skips_a_locked_schedule_whose_last_job_was_lost(conn, connect):
    last_job = "select last_job_id from pgq_sql.schedule"
    conn.execute("select pgq_sql.schedule('s', 'q', '@yearly')")
    conn.execute("update pgq_sql.schedule set last_job_id = 1")
    conn.execute(LOSE_JOBS)
    sweeper = connect(options="-c statement_timeout=5s")
    with conn.transaction():
        conn.execute(f"{last_job} for update")
        sweeper.execute("select pgq_sql.sweep()")
    assert scalar(conn, last_job) == 1
    sweeper.execute("select pgq_sql.sweep()")
    assert scalar(conn, last_job) is None
