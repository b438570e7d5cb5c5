"""Parking and widened scans respect the locks of other claims, and keep few of their own."""

import pytest

from support.postgres.sql import scalar
from support.schema.groups import CONSUME, GROUP_LOCKS, PARKED, fill, prepare, stop_groups
from support.schema.injection import BLOCK, blocked_call, inject, insert_at

LOCK_GROUP = """select pg_advisory_xact_lock(
    pgq_sql._group_lock_key((pgq_sql._find_queue('q')).id, 'g1'))"""
PARK = """select pgq_sql._park_blocked_groups(
    pgq_sql._find_queue('q'), 1000, pgq_sql._new_write_limit())"""
CAN_START = "select _group_may_start(_find_queue('q'), 'g1', '-infinity', _new_write_limit())"


@pytest.fixture
def queue(conn, client):
    return prepare(conn)


def test_parking_keeps_few_locks_while_slot_holders_end(queue, connect):
    stop_groups(queue, 130)
    other = connect(autocommit=False)
    other.execute("select pgq_sql.ack(id, token) from pgq_sql.job where lease_until is not null")
    with queue.transaction():
        queue.execute(PARK)
        assert scalar(queue, GROUP_LOCKS) == scalar(queue, PARKED) == 16
    other.commit()
    queue.execute("select sweep()")
    assert scalar(queue, CONSUME["running"], 200) == 130


def test_parking_keeps_few_locks_for_released_batches(queue):
    fill(queue, 20)
    fill(queue, 20)
    for _ in range(20):
        queue.execute("select from claim_group('q', 'w', 2)")
    queue.execute("select release(id, token) from job")
    for locks, parked in ((16, 16), (4, 20)):
        with queue.transaction():
            queue.execute(PARK)
            assert (scalar(queue, GROUP_LOCKS), scalar(queue, PARKED)) == (locks, parked)


def test_parking_leaves_a_group_that_a_claim_has_locked(queue, connect):
    stop_groups(queue, 2)
    connect(autocommit=False).execute(LOCK_GROUP)
    queue.execute(PARK)
    assert scalar(queue, "select array_agg(group_key) from job where awaited") == ["g2"]


def test_parking_leaves_a_group_that_a_claim_locks_meanwhile(queue, connect):
    stop_groups(queue, 1)
    inject(queue, insert_at("flag slot holders", BLOCK))
    with blocked_call(queue, connect(), PARK) as parking:
        connect(autocommit=False).execute(LOCK_GROUP)
    assert parking.end() is False


def test_a_group_is_tested_without_keeping_a_lock(queue, connect):
    fill(queue, 1)
    queue.execute("select release(job_id, token) from claim('q', 'w')")
    other = connect(autocommit=False)
    with queue.transaction():
        assert scalar(queue, CAN_START)
        assert scalar(queue, GROUP_LOCKS) == 0
        other.execute("select from pgq_sql.job for update nowait")
    assert not scalar(queue, CAN_START)
    other.rollback()
    other.execute(LOCK_GROUP)
    assert not scalar(queue, CAN_START)


def test_sweep_does_not_wait_for_the_position_of_another(queue, connect):
    stop_groups(queue, 10)
    queue.execute(PARK)
    queue.execute("select sweep(4)")
    connect(autocommit=False).execute("select pgq_sql.sweep_queue('q', 4)")
    queue.execute("set lock_timeout = '5 s'")
    queue.execute("select sweep(4)")
    assert scalar(queue, "select count(*) from group_sweep") == 2


@pytest.mark.fresh
def test_parking_locks_each_paused_group_that_it_holds(queue):
    fill(queue, 20)
    fill(queue, 20)
    queue.execute("select pause_group('q', 'g' || i) from generate_series(1, 20) i")
    with queue.transaction():
        queue.execute(PARK)
        assert scalar(queue, GROUP_LOCKS) == scalar(queue, PARKED) == 16


def test_parking_locks_a_group_whose_first_job_is_locked(queue, connect):
    queue.execute("select enqueue('q', group_key => 'g1') from generate_series(1, 100)")
    connect(autocommit=False).execute("select pgq_sql.signal(1, 'approved')")
    with queue.transaction():
        assert scalar(queue, PARK)
        assert scalar(queue, GROUP_LOCKS) == 1


def test_a_claim_does_not_lock_a_group_whose_own_slot_is_taken(queue):
    stop_groups(queue, 1)
    queue.execute("select set_group_limits('q', 'g1', 1), enqueue('q', group_key => 'a')")
    with queue.transaction():
        assert scalar(queue, "select group_key from claim('q', 'w')") == "a"
        assert scalar(queue, GROUP_LOCKS) == 1


@pytest.mark.parametrize("table", ["group_throttle", "postponed_job", "group_setting"])
def test_sweep_skips_a_locked_row_of_group_limits(queue, connect, table):
    queue.execute("""
        insert into group_throttle values (1, 'g', now() - interval '1 day', '{}', '{}');
        insert into postponed_job values (1, 'g', now() - interval '1 day', 1);
        insert into group_setting values (1, 'g', null, null, null, now() - interval '1 day')""")
    connect(autocommit=False).execute(f"select from pgq_sql.{table} for update")
    queue.execute("set lock_timeout = '2 s'")
    queue.execute("select _sweep_group_limits(100)")
    left = """select 'group_throttle' from group_throttle
        union all select 'postponed_job' from postponed_job
        union all select 'group_setting' from group_setting"""
    assert queue.execute(left).fetchall() == [(table,)]
