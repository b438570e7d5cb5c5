"""Under random load, no key has more jobs than its queue's policy allows."""

import time
from functools import partial

import pytest

from harness.load.actor_pool import is_drained
from harness.load.actors import rows
from support.postgres.sql import scalar

pytestmark = pytest.mark.lab

RUNNING = "lease_until > clock_timestamp()"
NEVER_CLAIMED = "token = 0 and redrives is null"
AT_MOST_ONE = {
    "short": [NEVER_CLAIMED],
    "singleton": [RUNNING],
    "stately": [NEVER_CLAIMED, RUNNING],
    "exclusive": ["redrives is null", RUNNING],
}
"""Conditions that at most one job per key may meet. A redriven job is always admitted."""


def produce(events, conn, rng):
    key = rng.choice([None, "a", "b"])
    with conn.transaction(force_rollback=rng.random() < 0.2):
        events.add(scalar(conn, "select outcome from enqueue('q', dedup_key => %s)", key))
        time.sleep(rng.choice([0, 0, 0.01]))


def consume(events, conn, rng):
    for lease in rows(conn, "select job_id, token from claim('q', 'w', 2)"):
        function = rng.choice(["ack", "ack", "retry", "release", "dead_letter"])
        events.add(scalar(conn, f"select {function}(%s, %s)", *lease))
    if rng.random() < 0.1 and rows(conn, "select redrive(queue => 'q', n => 2)"):
        events.add("redriven")


def check(events, policy, conn, _rng):
    for condition in AT_MOST_ONE[policy]:
        keys = f"select coalesce(group_key, dedup_key) from job where {condition}"
        assert rows(conn, f"{keys} group by 1 having count(*) > 1") == [], condition
    events.add("checked")


@pytest.mark.parametrize("policy", AT_MOST_ONE)
def test_the_policy_holds_under_load(conn, pool, policy):
    conn.execute(
        "select pgq_sql.create_queue('q', policy => %s, retry_delay => '0', max_attempts => 50)",
        [policy],
    )
    events = set()
    actors = {
        "producer": (4, partial(produce, events)),
        "claimer": (4, partial(consume, events)),
        "checker": (1, partial(check, events, policy)),
    }

    with pool.running(actors):
        pool.sleep(2)
        expected = {"inserted", "acked", "retried", "dead", "redriven", "checked"}
        pool.wait_until(lambda: expected <= events, "every kind of event")

    while rows(conn, "select job_id from pgq_sql.pop('q', 100)"):
        pass
    assert is_drained(conn)
