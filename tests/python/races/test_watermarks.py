"""A watermark never passes a job that claims still have to find.

Each scenario returns whether its job was eventually claimed, with sweeps disabled. Running it
again with an injected fault proves that it exercises the safeguard.
"""

import pytest

from support.postgres.sql import scalar
from support.schema.injection import (
    BLOCK,
    NO_SWEEP,
    blocked_call,
    inject,
    insert_at,
    redefine,
    replace_at,
)
from support.schema.watermarks import ENQUEUE, advance_watermark, claim, wait_for_next_bucket


def producer_still_open(conn, producer):
    """A job commits after newer jobs have been claimed."""
    job = scalar(producer, ENQUEUE)
    advance_watermark(conn)
    producer.commit()
    return job in claim(conn)


def producer_after_a_rolled_back_savepoint(conn, producer):
    """The rollback releases the producer's locks, so the next enqueue must register again."""
    producer.execute("savepoint s")
    scalar(producer, ENQUEUE)
    producer.execute("rollback to savepoint s")
    return producer_still_open(conn, producer)


def producer_slow_to_lock(conn, producer):
    """_producer_clock stalls between choosing a time bucket and locking it."""
    block = (
        "and case when current_setting('test.blocked', true) = 'on'"
        " then (pg_advisory_xact_lock(7), 0) is not null else true end"
    )
    inject(conn, insert_at("enqueue lock", block))
    return stalled_enqueue_is_claimed(conn, producer)


def producer_slow_to_lock_a_second_lane(conn, producer):
    """An enqueue into a second lane stalls at the corresponding point in _register_producer."""
    inject(conn, insert_at("producer lock", BLOCK))
    conn.execute("select pgq_sql.create_queue('other')")
    producer.execute("select pgq_sql.enqueue('other')")
    return stalled_enqueue_is_claimed(conn, producer)


def stalled_enqueue_is_claimed(conn, producer):
    with blocked_call(conn, producer, ENQUEUE) as call:
        advance_watermark(conn)
    job = call.end()
    assert isinstance(job, int)
    advance_watermark(conn)
    producer.commit()
    return job in claim(conn)


def claim_rolled_back(conn, claimer):
    """A claim rolls back after newer jobs have been claimed."""
    advance_watermark(conn)
    job = scalar(conn, ENQUEUE)
    assert claim(claimer) == [job]
    advance_watermark(conn)
    claimer.rollback()
    return job in claim(conn)


def claim_with_an_old_snapshot(conn, claimer):
    """A claim in REPEATABLE READ cannot see a job committed after its snapshot."""
    visible = scalar(conn, ENQUEUE)
    claimer.execute("set transaction isolation level repeatable read")
    claimer.execute("select count(*) from pgq_sql.job")
    job = scalar(conn, ENQUEUE)
    wait_for_next_bucket()
    assert claim(claimer) == [visible]
    wait_for_next_bucket()
    assert claim(claimer) == []
    claimer.commit()
    return job in claim(conn)


def unclaim_still_open(conn, worker):
    """A job returns to the front, and commits after the jobs there have been claimed."""
    job, _ = scalar(conn, ENQUEUE), scalar(conn, ENQUEUE)
    assert claim(conn, 1) == [job]
    wait_for_next_bucket()  # The worker registers as a producer, which would stop the head.
    worker.execute(UNCLAIM, [job])
    advance_watermark(conn)
    worker.commit()
    return job in claim(conn)


UNCLAIM = """select from pgq_sql.job j, pgq_sql.settle_and_claim('{}', 'w', 0,
    job_ids => array[j.id], tokens => array[j.token], actions => '{unclaim}') where j.id = %s"""
IGNORE_PRODUCERS = redefine("_producer_horizon", "return greatest($2, _time_bucket(_now()));")
FAULTS = {
    producer_still_open: IGNORE_PRODUCERS,
    producer_after_a_rolled_back_savepoint: IGNORE_PRODUCERS,
    producer_slow_to_lock: replace_at("enqueue bucket check", ""),
    producer_slow_to_lock_a_second_lane: redefine(
        "_register_producer",
        "declare early timestamptz := _now(); begin perform ORIGINAL; return early; end;",
    ),
    claim_rolled_back: insert_at("watermark limit", "for update skip locked"),
    claim_with_an_old_snapshot: replace_at("maintenance isolation check", "if false"),
    unclaim_still_open: replace_at("unclaim lock", ""),
}


@pytest.fixture(autouse=True)
def queue_without_sweeps(conn):
    conn.execute("select pgq_sql.create_queue('q', visibility_timeout => '10 min')")
    inject(conn, NO_SWEEP)


@pytest.mark.parametrize("scenario", FAULTS)
def test_the_job_is_claimed(conn, connect, scenario):
    assert scenario(conn, connect(autocommit=False))


def test_an_unclaimed_job_follows_an_uncommitted_head(conn, connect):
    job, claimed, front, last = (scalar(conn, ENQUEUE) for _ in range(4))
    assert claim(conn, 1) == [job]
    wait_for_next_bucket()
    other = connect(autocommit=False)
    assert claim(other, 1) == [claimed]
    other.execute("select pg_sleep(0.06), pgq_sql._advance_heads(id) from pgq_sql.queue")
    assert scalar(other, "select head_id from pgq_sql.mark order by seq desc limit 1") == front
    conn.execute(UNCLAIM, [job])
    other.commit()
    assert claim(conn) == [front, job, last]


@pytest.mark.parametrize("scenario", FAULTS)
def test_the_job_is_missed_without_the_safeguard(conn, connect, scenario):
    inject(conn, FAULTS[scenario])
    assert not scenario(conn, connect(autocommit=False))
