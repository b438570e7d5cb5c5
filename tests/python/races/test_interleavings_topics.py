"""Races between publish, subscribe, unsubscribe and drop_queue."""

import pytest

from harness.races.interleaving import Race
from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call

PUBLISH = "publish('a.b', '1')"
KEYED = "publish('a.b', '2', dedup_key => 'k')"
DROP = "drop_queue('q')"
DROPPED = "count from sweep() where task = 'dropped'"
SUBSCRIBE = "subscribe('a.#', 'q')"
UNSUBSCRIBE = "unsubscribe('a.#', 'q')"
SUBSCRIPTIONS = "count(*) from subscription"
ROUTES = "count(*) from test_routing('a.b')"

ONE = [(1, "ready", 0, 0)]
DEAD = [(1, "dead", 0, 0)]
NONE = []


@pytest.mark.parametrize(
    "race",
    [
        # publish ignores uncommitted subscription changes and does not wait for them.
        Race([], SUBSCRIBE, PUBLISH, 0, NONE, then={ROUTES: 1}),
        Race([], SUBSCRIBE, PUBLISH, 0, NONE, then={ROUTES: 0}, commits=False),
        Race([SUBSCRIBE], PUBLISH, UNSUBSCRIBE, True, ONE, then={ROUTES: 0}),
        Race([SUBSCRIBE], UNSUBSCRIBE, PUBLISH, 1, ONE, then={ROUTES: 0}),
        # A job published to a queue that is dropped concurrently is dead-lettered.
        Race([SUBSCRIBE], PUBLISH, DROP, 0, DEAD, then={DROPPED: 1, SUBSCRIPTIONS: 0}),
        Race([SUBSCRIBE], DROP, PUBLISH, 1, DEAD, then={DROPPED: 1, SUBSCRIPTIONS: 0}),
        Race([SUBSCRIBE], DROP, PUBLISH, 1, ONE, commits=False, then={DROPPED: 0}),
        # Subscription changes are serialized.
        Race([], SUBSCRIBE, SUBSCRIBE, False, NONE, waits=True, then={SUBSCRIPTIONS: 1}),
        Race(
            [], SUBSCRIBE, SUBSCRIBE, True, NONE, commits=False, waits=True, then={SUBSCRIPTIONS: 1}
        ),
        Race([], DROP, SUBSCRIBE, "JQ001", NONE, waits=True, then={SUBSCRIPTIONS: 0}),
        Race([], DROP, SUBSCRIBE, True, NONE, commits=False, waits=True, then={SUBSCRIPTIONS: 1}),
        Race([], SUBSCRIBE, DROP, 0, NONE, waits=True, then={SUBSCRIPTIONS: 0}),
        # A snapshot that still shows the dropped queue causes a serialization failure.
        Race([], DROP, SUBSCRIBE, "40001", NONE, waits=True, isolation="repeatable read"),
    ],
    ids=str,
)
def test_publish_races_with_subscription_changes(stage, race):
    stage.race(race)


@pytest.mark.parametrize("commits", [True, False])
def test_two_publishers_with_one_key(stage, commits):
    """The second publisher waits for the first, and each queue receives one job."""
    both = ["create_queue('r')", SUBSCRIBE, "subscribe('a.b', 'r')"]
    first = 1 if commits else 3
    final_jobs = [(first, "ready", 0, 0), (first + 1, "ready", 0, 0)]
    payload = "payload from jobs limit 1"
    stage.race(
        Race(
            both,
            KEYED.replace("'2'", "'1'"),
            KEYED,
            2,
            final_jobs,
            commits=commits,
            waits=True,
            then={payload: 1 if commits else 2},
        )
    )


def test_queue_is_dropped_while_publish_waits_for_a_key(stage):
    """Publish skips the dropped queue without an error, because its caller named no queue."""
    stage.select("create_queue('r')", SUBSCRIBE, "subscribe('a.b', 'r')")
    holder, publisher = stage.session(), stage.session()
    with holder.transaction():
        holder.execute("select enqueue('q', dedup_key => 'k')")
        call = Call(publisher, f"select {KEYED}")
        wait_for_lock(stage.conn, publisher.info.backend_pid)
        assert stage.select("drop_queue('r')") == 0
    assert call.end() == 1
    assert stage.job_states() == ONE
    assert stage.select(SUBSCRIPTIONS) == 1
