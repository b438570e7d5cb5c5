"""Marks pass no job that a claim may still have to find: each race by hand, and with the fault.

A scenario answers whether the job in question was claimed in the end, with sweeps switched off.
Each is run on the schema as it is, where it must be, and with a planted fault, where it must not
be: so the scenario tests what it says.
"""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING

import pytest

from support.injection import NO_SWEEP, inject, insert_at, redefine, replace_at
from support.watermarks import QUEUE, claim, enqueue, let_slots_end, move_the_mark

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.fixtures import Connect
    from support.servers import Connection

    Scenario = Callable[[Connect], bool]


def producer_still_open(connect: Connect) -> bool:
    """A job is stamped, others pass it, and only then does it commit."""
    producer, other = connect(autocommit=False), connect()
    job = enqueue(producer)
    move_the_mark(other)
    producer.commit()
    return job in claim(other, 1000)


def producer_after_a_rolled_back_savepoint(connect: Connect) -> bool:
    """The savepoint's rollback drops its locks: the next enqueue must announce itself again."""
    producer, other = connect(autocommit=False), connect()
    producer.execute("savepoint s")
    enqueue(producer)
    producer.execute("rollback to savepoint s")
    job = enqueue(producer)
    move_the_mark(other)
    producer.commit()
    return job in claim(other, 1000)


def producer_slow_to_lock(connect: Connect, delay: str | None = None) -> bool:
    """The producer is descheduled between its first look at the clock and its lock."""
    producer, other = connect(autocommit=False), connect()
    # As in a session that has made jobs before: without options it is one statement.
    producer.execute("select pgq_sql._handle_failover()")
    producer.execute("set test.slow = 'once'")
    found: list[int] = []
    thread = threading.Thread(target=lambda: found.append(enqueue(producer, delay)))
    thread.start()
    move_the_mark(other)
    thread.join()
    move_the_mark(other)
    producer.commit()
    return found[0] in claim(other, 1000)


def producer_with_options_slow_to_lock(connect: Connect) -> bool:
    """The same for a call that _register_producer sees to."""
    return producer_slow_to_lock(connect, "0")


def claim_rolled_back(connect: Connect) -> bool:
    """A claim is open while others claim what comes after its job; then it is rolled back."""
    claimer, other = connect(autocommit=False), connect()
    move_the_mark(other)
    job = enqueue(other)
    assert claim(claimer) == [job]
    move_the_mark(other)
    claimer.rollback()
    return job in claim(other, 1000)


def claim_with_an_old_snapshot(connect: Connect) -> bool:
    """A claim in REPEATABLE READ does not see what was committed since; no mark may pass that."""
    claimer, other = connect(autocommit=False), connect()
    seen = enqueue(other)
    claimer.execute("set transaction isolation level repeatable read")
    claimer.execute("select count(*) from pgq_sql.job")
    job = enqueue(other)
    let_slots_end(other)
    assert claim(claimer) == [seen]
    let_slots_end(other)
    assert claim(claimer) == []
    claimer.commit()
    return job in claim(other, 1000)


SLOW_LOCK = insert_at(
    "enqueue lock",
    "and case when current_setting('test.slow', true) = 'once'"
    " then (pg_sleep(1.2), set_config('test.slow', '', false)) is not null else true end",
)
SLOW_LOCK_WITH_OPTIONS = insert_at(
    "producer lock",
    "perform set_config('test.slow', '', false), pg_sleep(1.2)"
    " where current_setting('test.slow', true) = 'once';",
)
SCENARIOS = {
    producer_still_open: [],
    producer_after_a_rolled_back_savepoint: [],
    producer_slow_to_lock: [SLOW_LOCK],
    producer_with_options_slow_to_lock: [SLOW_LOCK_WITH_OPTIONS],
    claim_rolled_back: [],
    claim_with_an_old_snapshot: [],
}

FAULTS = {
    "open producers are ignored": (
        producer_still_open,
        redefine("_producer_horizon", "return greatest($2, _time_bucket(_now()));"),
    ),
    "enqueue skips the bucket check": (
        producer_slow_to_lock,
        replace_at("enqueue bucket check", ""),
    ),
    "the clock is read before the lock": (
        producer_with_options_slow_to_lock,
        redefine(
            "_register_producer",
            "declare early timestamptz := _now(); begin perform ORIGINAL; return early; end;",
        ),
    ),
    "the watermark skips locked jobs": (
        claim_rolled_back,
        insert_at("watermark limit", "for update skip locked"),
    ),
    "old snapshots write watermarks": (
        claim_with_an_old_snapshot,
        replace_at("maintenance isolation check", "if false"),
    ),
}


@pytest.fixture
def queue(conn: Connection) -> Connection:
    """A queue whose claims do not sweep."""
    conn.execute("select pgq_sql.create_queue(%s, visibility_timeout => '10 min')", [QUEUE])
    inject(conn, NO_SWEEP)
    return conn


@pytest.mark.parametrize("scenario", SCENARIOS, ids=lambda scenario: scenario.__name__)
def test_the_job_is_claimed(queue: Connection, connect: Connect, scenario: Scenario) -> None:
    for one in SCENARIOS[scenario]:
        inject(queue, one)

    assert scenario(connect)


@pytest.mark.parametrize("fault", FAULTS)
def test_with_the_fault_it_is_not(queue: Connection, connect: Connect, fault: str) -> None:
    scenario, planted = FAULTS[fault]
    for one in [*SCENARIOS[scenario], planted]:
        inject(queue, one)

    assert not scenario(connect)
