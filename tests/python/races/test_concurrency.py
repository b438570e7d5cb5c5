"""Basic concurrency of settle calls, claims, producers and notifications."""

import pytest

from harness.races.interleaving import Race, interleave, late, run_step
from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call, scalar

ENQUEUE = "job_id from enqueue('q')"
CLAIM = "job_id from claim('q', 'w')"
ACK = "ack(1, 1)"
RETRY = "retry(1, 1)"
RELEASE = "release(1, 1)"
DEAD_LETTER = "dead_letter(1, 1)"
HEARTBEAT = "outcome from heartbeat(1, 1)"
ACK_MANY = "select count(*) from ack_many(%s, %s) where outcome = 'acked'"


def enqueue_many(count):
    return f"count(*) from enqueue_many('q', array_fill('1'::jsonb, array[{count}]))"


@pytest.mark.parametrize(
    ("first", "second", "expected", "live_jobs"),
    [
        (HEARTBEAT, ACK, "acked", 0),
        (HEARTBEAT, RETRY, "retried", 1),
        (HEARTBEAT, RELEASE, "released", 1),
        (HEARTBEAT, DEAD_LETTER, "dead", 0),
        (HEARTBEAT, HEARTBEAT, "extended", 1),
        (ACK, HEARTBEAT, "gone", 0),
        (ACK, ACK, "gone", 0),
        (ACK, RETRY, "gone", 0),
        (ACK, DEAD_LETTER, "gone", 0),
        (RETRY, ACK, "lost", 1),
        (RETRY, HEARTBEAT, "lost", 1),
        (RELEASE, ACK, "lost", 1),
        (DEAD_LETTER, ACK, "gone", 0),
        (DEAD_LETTER, DEAD_LETTER, "gone", 0),
    ],
)
def test_second_settle_call_waits_for_the_first(stage, first, second, expected, live_jobs):
    stage.select(ENQUEUE, CLAIM)
    calls = (stage.session(), first), (stage.session(), second)
    assert interleave(stage.conn, *calls, commits=True, waits=True) == expected
    assert stage.select("count(*) from job") == live_jobs


@pytest.mark.parametrize("first", [ACK, RETRY, RELEASE, DEAD_LETTER, HEARTBEAT])
def test_ack_succeeds_after_another_call_rolls_back(stage, first):
    stage.race(Race([ENQUEUE, CLAIM], first, ACK, "acked", [], commits=False, waits=True))


def test_concurrent_claims_return_disjoint_jobs(stage):
    stage.select(enqueue_many(5))
    first = stage.session()
    claim = "array_agg(job_id) from claim('q', 'w', 3)"
    with first.transaction(force_rollback=True):
        assert run_step(first, claim) == [1, 2, 3]
        assert stage.select(claim) == [4, 5]
    assert stage.select(claim) == [1, 2, 3]


def test_acks_of_the_same_jobs_in_opposite_order_do_not_deadlock(stage):
    stage.select(enqueue_many(200), "claim('q', 'w', 200)")
    ids = list(range(1, 201))
    batches = [(stage.session(), ids), (stage.session(), ids[::-1])]
    calls = [Call(conn, ACK_MANY, batch, [1] * 200) for conn, batch in batches]
    assert sum(call.end() for call in calls) == 200


MIXED = """
select count(*) from settle_and_claim('{}', 'w', 0, %s, %s,
  '{retry,release,dead_letter,ack,ack,retry,release,dead_letter,ack}')
where outcome not in ('lost', 'gone')"""


@pytest.mark.parametrize("settle", [ACK_MANY, MIXED], ids=["ack_many", "settle_and_claim"])
def test_batches_lock_in_id_order(stage, settle):
    stage.select(enqueue_many(9), "claim('q', 'w', 9)")
    leases = [6, 7, 8, 9, 1, 2, 3, 4, 5], [1] * 9
    holder, acker = stage.session(), stage.session()
    holder.execute("set lock_timeout = '1s'")
    with holder.transaction():
        run_step(holder, HEARTBEAT)
        call = Call(acker, settle, *leases)
        wait_for_lock(stage.conn, acker.info.backend_pid)
        # This would block if the batch had locked another job before job 1.
        holder.execute("select heartbeat_many(%s, %s)", leases)
    assert call.end() == 9


def test_producers_that_create_the_same_lane_do_not_wait(stage):
    enqueue = "job_id from enqueue('q', priority => 7)"
    running = [(1, "running", 1, 1), (2, "running", 1, 1)]
    stage.race(Race([], enqueue, enqueue, 2, running, then={"count(*) from claim('q', 'w', 9)": 2}))


@pytest.mark.parametrize("commits", [True, False])
def test_second_create_queue_waits_for_the_first(stage, commits):
    create = "create_queue('new')"
    stage.race(Race([], create, create, not commits, [], commits=commits, waits=True))
    assert stage.select("count(*) from queues where queue = 'new'") == 1


def test_first_claim_after_lease_expiry_returns_the_job(stage):
    assert stage.select(ENQUEUE, CLAIM, late("attempt from claim('q', 'w')")) == 2


@pytest.fixture
def listener(stage):
    """A session that is registered as an idle consumer of "q"."""
    with stage.session() as conn:
        channel = scalar(conn, "select wait_begin('q')")
        conn.execute(f'listen "{channel}"; listen marker')
        yield conn


def count_notifications(stage, listener, *steps):
    """Runs the steps and counts the notifications that arrive before a marker sent after them."""
    stage.select(*steps, "pg_notify('marker', '')")
    channels = []
    while "marker" not in channels:
        received = list(listener.notifies(timeout=10, stop_after=1))
        assert received
        channels += [notification.channel for notification in received]
    return channels.index("marker")


def test_only_idle_consumers_are_notified(stage, listener):
    assert count_notifications(stage, listener, ENQUEUE) == 1
    assert count_notifications(stage, listener, "enqueue('q', delay => '30 s')") == 1
    assert count_notifications(stage, listener, "enqueue('q', delay => '2 min')") == 0
    assert count_notifications(stage, listener, enqueue_many(2)) == 1
    listener.execute("select wait_end('q')")
    assert count_notifications(stage, listener, ENQUEUE) == 0


def test_sweep_respects_notify_false(stage, listener):
    stage.select("alter_queue('q', notify => false)", ENQUEUE, CLAIM)
    assert stage.select(late("count from sweep() where task = 'recovered'")) == 1
    assert count_notifications(stage, listener) == 0
