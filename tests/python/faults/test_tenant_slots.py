"""Concurrent consumers never exceed a tenant's slots, with mixed priorities and delayed retries."""

import json
import time
from collections import Counter

import pytest

from harness.load.actor_pool import ActorPool
from support.postgres.sql import scalar
from support.schema.injection import inject, insert_at, wrap

SLOTS = {"a": 3, "b": 3, "own": 2}
JOBS = 240
DELAY = "perform pg_sleep(random() * 0.01) where random() < 0.2;"
ENQUEUE = "select pgq_sql.enqueue('q', group_key => %s, priority => %s)"
RUNNING = """select group_key, count(*) from pgq_sql.job
    where lease_until is not null group by group_key"""
FAILURES = ["retry(%s, %s, 'down', %s)", "release(%s, %s, %s)"]


class Load:
    """Counts the running jobs after each claim. They can only increase through a claim."""

    def __init__(self):
        self.enqueued = 0
        self.acked, self.counts = [], set()

    def produce(self, conn, rng):
        time.sleep(0.01)
        for _ in range(min(JOBS - self.enqueued, rng.choice([1, 20]))):
            conn.execute(ENQUEUE, [rng.choice(list(SLOTS)), rng.choice([0, 0, 1, 5])])
            self.enqueued += 1

    def consume(self, conn, rng):
        query = "select job_id, token from pgq_sql.claim('q', 'w', %s)"
        leases = conn.execute(query, [rng.choice([1, 2, 10])]).fetchall()
        self.counts.update(conn.execute(RUNNING).fetchall())
        time.sleep(rng.uniform(0, 0.01))
        for job_id, token in leases:
            if rng.random() < 0.3:
                delay = rng.choice(["0", "5 ms", "50 ms"])
                conn.execute(f"select pgq_sql.{rng.choice(FAILURES)}", [job_id, token, delay])
            else:
                assert scalar(conn, "select pgq_sql.ack(%s, %s)", job_id, token) == "acked"
                self.acked.append(job_id)

    def excess(self):
        return {key for key, running in self.counts if running > SLOTS[key]}


def run(conn, database, order, *faults):
    conn.execute(
        """select pgq_sql.create_queue('q', group_limit => 3, max_attempts => 1000,
            visibility_timeout => '1 hour', options => %s)""",
        [json.dumps({"group_order": order})],
    )
    conn.execute("select pgq_sql.set_group_limits('q', 'own', 2)")
    inject(conn, insert_at("grouped claim update", DELAY), *faults)
    load, pool = Load(), ActorPool(database, seed=1, reconnect=False)
    with pool.running({"producer": (1, load.produce), "consumer": (4, load.consume)}):
        pool.wait_until(lambda: len(load.acked) >= JOBS or load.excess(), "all jobs acked")
    return load


@pytest.mark.parametrize("order", ["fifo", "round_robin"])
def test_each_job_ends_once_within_the_slots(conn, database, order):
    load = run(conn, database, order)
    assert load.excess() == set()
    assert load.counts & SLOTS.items(), "no tenant was ever full"
    assert Counter(load.acked) == Counter(range(1, JOBS + 1))


def test_an_extra_slot_is_detected(conn, database):
    fault = wrap("_next_in_tenants", before="$1.group_limit := $1.group_limit + 1;")
    assert run(conn, database, "fifo", fault).excess()
