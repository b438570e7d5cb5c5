"""Removing drained lanes neither blocks a concurrent producer nor hides its job."""

import pytest

from support.cases import lab
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.schema.injection import BLOCK, blocked_call, inject, insert_at, wrap
from support.schema.watermarks import claim

ENQUEUE = "select job_id from pgq_sql.enqueue('q', priority => 5)"
ENQUEUE_MANY = "select job_id from pgq_sql.enqueue_many('q', '{1}', priorities => '{5}')"
PUBLISH = "select pgq_sql.publish('t', priority => 5)"
GROUPED = "select job_id from pgq_sql.enqueue('q', priority => %s, group_key => 'g')"
DRAIN = """
    select pgq_sql.enqueue('q', priority => p) from generate_series(1, 10) p;
    delete from pgq_sql.job"""
REMOVE = "select pgq_sql._remove_drained_lanes(1, 100)"


@pytest.fixture(autouse=True)
def ten_drained_lanes(conn):
    conn.execute("""
        select pgq_sql.create_queue('q'), pgq_sql.subscribe('t', 'q');
        set lock_timeout = '5 s'""")
    conn.execute(DRAIN)


@pytest.mark.parametrize("call", [ENQUEUE, lab(ENQUEUE_MANY), lab(PUBLISH)])
@pytest.mark.parametrize("level", ["repeatable read", lab("serializable"), lab("read committed")])
def test_producer_with_a_snapshot_from_before_the_removal(conn, connect, level, call):
    with conn.transaction():
        conn.execute(f"set transaction isolation level {level}; select from pgq_sql.lane")
        assert scalar(connect(), REMOVE) == 10
        conn.execute(call)
    assert len(claim(conn)) == 1


@pytest.mark.parametrize("end", ["commit", lab("rollback")])
def test_producer_during_an_uncommitted_removal(conn, connect, end):
    remover = connect(autocommit=False)
    assert scalar(remover, REMOVE) == 10
    assert scalar(conn, REMOVE) == 0
    job = scalar(conn, ENQUEUE)
    remover.execute(end)
    assert claim(conn) == [job]


@pytest.mark.parametrize("commits_first", [False, True])
def test_producer_just_before_the_rows_are_locked(conn, connect, commits_first):
    inject(conn, insert_at("lane lock", BLOCK))
    producer = connect(autocommit=commits_first)
    with blocked_call(conn, connect(), REMOVE) as removal:
        job = scalar(producer, ENQUEUE)
    assert removal.end() == 9
    producer.commit()
    assert claim(conn) == [job]


def test_producer_of_many_lanes_holds_lanes_and_watermarks(conn, connect):
    producer = connect(autocommit=False)
    producer.execute("select pgq_sql.enqueue('q', priority => -p) from generate_series(1, 20) p")
    job = scalar(producer, ENQUEUE)
    run_at = scalar(producer, "select run_at from pgq_sql.job where id = %s", job)
    wait_until(lambda: scalar(conn, "select pgq_sql._time_bucket(now())") > run_at)
    horizon = "select pgq_sql._producer_horizon(pgq_sql._lane_id(1, 5), now() - interval '1 min')"
    assert scalar(conn, horizon) <= run_at
    assert scalar(conn, REMOVE) == 0


@pytest.mark.lab
def test_lanes_stay_while_an_old_snapshot_is_held(conn, connect):
    reader = connect(autocommit=False)
    reader.execute("set transaction isolation level repeatable read; select 1")
    conn.execute(
        "do $$ begin for i in 0..10000 loop perform txid_current(); commit; end loop; end $$"
    )
    assert scalar(conn, REMOVE) == 0
    reader.commit()
    wait_until(lambda: scalar(conn, REMOVE) == 10)


def ack(conn, job):
    query = "select pgq_sql.ack(id, token) from pgq_sql.job where id = %s"
    assert scalar(conn, query, job) == "acked"


def test_parent_that_left_its_lane_before_it_was_flagged(conn):
    parent = scalar(conn, ENQUEUE)
    with conn.transaction():
        child = scalar(conn, "select job_id from pgq_sql.enqueue('q', parent_id => %s)", parent)
        conn.execute("select pgq_sql.reprioritize(%s, 50)", [parent])
    assert scalar(conn, REMOVE) == 11
    assert claim(conn) == [child]
    ack(conn, child)
    assert claim(conn) == [parent]


@pytest.mark.lab
@pytest.mark.parametrize("priority", [5, 6])
def test_blocking_dead_job_is_redriven_into_a_removed_lane(conn, priority):
    conn.execute("select pgq_sql.alter_queue('q', dead_group => 'block')")
    first = scalar(conn, GROUPED, 5)
    conn.execute("select pgq_sql.dead_letter(job_id, token) from pgq_sql.claim('q', 'w')")
    conn.execute(DRAIN)
    conn.execute(REMOVE)
    assert scalar(conn, "select count(distinct id) from pgq_sql.lane") == 1
    second = scalar(conn, GROUPED, 1)
    assert claim(conn) == []
    conn.execute("select pgq_sql.redrive(array[%s::bigint])", [first])
    conn.execute("select pgq_sql.reprioritize(%s, %s)", [first, priority])
    assert claim(conn) == [first]
    assert claim(conn) == []
    ack(conn, first)
    assert claim(conn) == [second]


def test_claim_sees_a_slot_holder_in_a_lane_added_during_the_claim(conn, connect):
    assert scalar(conn, REMOVE) == 10
    producer = connect(autocommit=False)
    holder = scalar(producer, GROUPED, -1)
    # The only visible lane has a tail that is later than the uncommitted job.
    conn.execute("""
        insert into pgq_sql.mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
        values (pgq_sql._lane_id(1), now(), 0, now(), 0, now(), now(), false)""")
    scalar(conn, GROUPED, 0)
    inject(conn, wrap("_scan_by_run_time", before=BLOCK))
    with blocked_call(conn, connect(), "select count(*) from pgq_sql.claim('q', 'w')") as late:
        producer.commit()
        assert scalar(conn, "select job_id from pgq_sql.claim('q', 'w')") == holder
    assert late.end() == 0
