"""Nothing is prefetched from a queue with a rate, and that queue keeps its share of the worker."""

import time
from collections import Counter
from datetime import timedelta

import pytest

from pgq_sql import UNLIMITED, BatchConsumer, Consumer
from pgq_sql.worker._core._prefetch import Prefetch
from support.postgres.servers import wait_until
from support.worker.handlers import (
    WAIT_TIMEOUT,
    every_worker,
    in_runners,
    note,
    notes,
    until_noted,
    wait_for_note,
)
from support.worker.workers import set_timings

HOUR = timedelta(hours=1)
QUEUE_OPTIONS = {"max_attempts": 3}
PREFETCH = 20
END_RUNNING = """insert into notes (job_id, text)
    select job_id, 'go' from notes join pgq_sql.jobs using (job_id) where queue = 'q' limit 1"""
RATES = {
    "queue": {"rate_limit": 1000, "rate_interval": HOUR},
    "groups": {"group_limit": UNLIMITED, "group_rate_limit": 1000, "group_rate_interval": HOUR},
}


@pytest.fixture(autouse=True)
def always_prefetch(monkeypatch):
    monkeypatch.setattr(Prefetch, "ahead", lambda _self, _rate: PREFETCH)


async def wait_for_go(job):
    note(job.job_id, "began")
    await until_noted(job, "go")


async def wait_in_batch(batch):
    await wait_for_go(batch[0])


def quick(_):
    pass


def leased(conn):
    rows = conn.execute("select queue from pgq_sql.jobs where state = 'running'")
    return Counter(queue for (queue,) in rows)


def end_all(conn):
    conn.execute("insert into notes (job_id, text) select job_id, 'go' from pgq_sql.jobs")


@every_worker
def test_a_slot_is_held_while_other_jobs_are_prefetched(mode, client, conn):
    client.create_queue("rate", **RATES["queue"])
    first = client.enqueue_many("q", list(range(100)))[0].job_id
    handlers = {"q": wait_for_go, "rate": Consumer(wait_for_go, weight=1_000_000)}
    with mode.running(client, handlers, prefetch=PREFETCH):
        wait_for_note(conn, first, "began")
        wait_until(lambda: leased(conn)["q"] > PREFETCH / 2, WAIT_TIMEOUT)
        limited = client.enqueue_many("rate", list(range(5)))[0].job_id

        def has_begun():
            conn.execute(END_RUNNING)
            return "began" in notes(conn, limited)

        wait_until(has_begun, WAIT_TIMEOUT)
        counts = leased(conn)
        ready = conn.execute("select from pgq_sql.jobs where (queue, state) = ('q', 'ready')")
        end_all(conn)
    assert (counts["rate"], ready.rowcount > 0) == (1, True)


@in_runners("threads")
@pytest.mark.parametrize("rate", RATES)
@pytest.mark.parametrize(
    "consumer",
    [
        Consumer(wait_for_go),
        BatchConsumer(wait_in_batch, size=3),
        BatchConsumer(wait_in_batch, size=3, by_group=True),
    ],
    ids=["jobs", "batches", "groups"],
)
def test_only_idle_slots_are_claimed_for(mode, client, conn, rate, consumer):
    client.create_queue("rate", **RATES[rate])
    client.enqueue_many("rate", list(range(30)), group_keys=[str(n // 3) for n in range(30)])
    with mode.running(client, {"rate": consumer}, concurrency=2, prefetch=PREFETCH) as worker:
        began = "select count(*) from notes"
        wait_until(lambda: conn.execute(began).fetchone()[0] == 2, WAIT_TIMEOUT)
        count = leased(conn)["rate"]
        end_all(conn)
        wait_until(lambda: worker.report.acked == 30, WAIT_TIMEOUT)
    assert count <= 2 * consumer.size
    assert worker.report.released == 0


@in_runners("threads", "loop")
@pytest.mark.parametrize("weight", [1 / 3, 1, 3])
def test_the_queue_keeps_its_weighted_share(mode, client, weight):
    client.create_queue("rate", **RATES["queue"])
    for queue in ("q", "rate"):
        client.enqueue_many(queue, list(range(600)))
    order = []

    def record(job):
        order.append(job.queue)

    handlers = {"q": record, "rate": Consumer(record, weight=weight)}
    assert mode.run(client, handlers, concurrency=4, prefetch=PREFETCH).acked == 1200
    assert order[:700].count("rate") / 700 == pytest.approx(weight / (weight + 1), abs=0.1)


@in_runners("threads")
def test_held_slots_do_not_evict_the_prefetched_jobs(mode, client, conn, monkeypatch):
    set_timings(monkeypatch, max_prefetch_wait=6)
    client.create_queue("rate", **RATES["queue"])
    first = client.enqueue_many("q", list(range(5)))[0].job_id
    order = []

    async def record(job):
        if job.job_id == first:
            await wait_for_go(job)
        order.append(job.queue)
        time.sleep(0.01)

    handlers = {"q": record, "rate": Consumer(record, weight=1_000_000)}
    with mode.running(client, handlers, prefetch=PREFETCH) as worker:
        wait_for_note(conn, first, "began")
        client.enqueue_many("rate", list(range(1000)))
        note(first, "go")
        wait_until(lambda: order.count("q") == 5, WAIT_TIMEOUT)
        released = worker.report.released  # the stop may return a job that was just claimed
    assert released == 0


@in_runners("threads")
def test_a_busy_worker_still_recovers_the_leases_of_the_queue(mode, client):
    client.create_queue("rate", **RATES["queue"])
    job_id = client.enqueue("rate").job_id
    client.claim("rate", "killed", visibility_timeout=timedelta(seconds=0.5))

    def refill(_):
        client.enqueue("q")

    client.enqueue_many("q", list(range(3 * PREFETCH)))
    with mode.running(client, {"q": refill, "rate": quick}, prefetch=PREFETCH, sweep_interval=None):
        wait_until(lambda: client.get_job(job_id).state == "done", WAIT_TIMEOUT)


@in_runners("threads")
def test_prefetching_resumes_when_the_rate_is_removed(mode, client, conn):
    client.create_queue("rate", **RATES["queue"])
    first = client.enqueue_many("rate", list(range(50)))[0].job_id
    with mode.running(client, {"rate": wait_for_go}, prefetch=PREFETCH):
        wait_for_note(conn, first, "began")
        client.alter_queue("rate", reset=["rate_limit"])
        note(first, "go")
        wait_until(lambda: leased(conn)["rate"] > PREFETCH / 2, WAIT_TIMEOUT)
        end_all(conn)
