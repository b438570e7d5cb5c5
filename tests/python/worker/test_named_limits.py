"""Workers keep the limits that their queues share, and the pauses of those limits."""

import random
import threading
from datetime import timedelta

import psycopg
import pytest
from psycopg.conninfo import make_conninfo

from pgq_sql import Client, PauseLimit, Worker
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.worker._core._exchange import Exchange
from pgq_sql.worker._core._session import OwnSession
from support.postgres.servers import wait_until
from support.worker.workers import (
    NEVER,
    WAIT_TIMEOUT,
    Gate,
    Record,
    force_prefetch,
    running,
    states,
    wait_until_listening,
)

HOUR = timedelta(hours=1)
LONG_POLL = timedelta(seconds=NEVER)


@pytest.fixture
def limited(client):
    client.create_limit("api", 100, HOUR)
    client.alter_queue("q", limits=["api"])


def test_two_workers_and_three_kinds_of_queue_exceed_no_window(client):
    tasks, rng, jobs = Tasks(client), random.Random(1), []
    requests = tasks.limit("requests", 8, timedelta(milliseconds=100))
    tokens = tasks.limit("tokens", 3000, timedelta(milliseconds=250))
    tasks.queue("plain", limits=[requests, tokens])
    tasks.queue("grouped", limits=[requests, tokens], group_limit=2)
    tasks.queue("turns", limits=[requests, tokens], group_order="round_robin")
    call = tasks.task("call", queue="plain")(lambda: jobs.append(current_job()))
    tasks.create_queues()
    queues = ["plain", "grouped", "turns"]
    for queue in queues:
        call.using(queue=queue).enqueue_many(
            call.using(
                cost={tokens: rng.choice([0, 10, 50, 200, 900])},
                group_key=None if queue == "plain" else rng.randrange(4),
            ).prepare()
            for _ in range(25)
        )
    with running(tasks.worker(queues)), running(tasks.worker(queues)):
        wait_until(lambda: len(jobs) == 75, 3 * WAIT_TIMEOUT)

    for limit in (requests, tokens):
        claims = [(job.observed_at, job.headers["cost"].get(limit.name, 1)) for job in jobs]
        for start, _ in claims:
            assert sum(n for at, n in claims if start <= at < start + limit.per) <= limit.amount


def test_nothing_is_prefetched_and_each_claim_is_committed(client, conn, limited, monkeypatch):
    force_prefetch(monkeypatch, 10)
    client.enqueue_many("q", range(10))
    with running(Worker(client, {"q": (gate := Gate())}, concurrency=2)):
        gate.wait(2)
        assert (states(conn).count(("running", 1)), client.limits()[0].used) == (2, 2)
        gate.open.set()
        gate.wait(10)


@pytest.mark.parametrize("change", ["raise", "resume", "remove"])
def test_a_refused_worker_wakes_on_a_change(client, limited, no_polling, change):
    if change == "resume":
        client.pause_limit("api", HOUR)
    else:
        client.enqueue("q", headers={"cost": {"api": 100}})
        (job,) = client.claim("q", "me")
        client.ack(job.job_id, job.token)
    client.enqueue("q")
    with running(worker := Worker(client, {"q": (record := Record())}, poll_interval=LONG_POLL)):
        wait_until_listening(worker)
        policy = worker._dispatcher._pollers["q"].policy
        wait_until(lambda: policy.poll_at() > policy.answered_at + 60)
        assert record.jobs == []
        match change:
            case "raise":
                client.set_limit("api", 101, HOUR)
            case "resume":
                client.resume_limit("api")
            case "remove":
                client.alter_queue("q", limits=[])
        record.wait(1)


def test_a_refused_worker_sleeps_until_the_job_fits(client, no_polling, monkeypatch):
    client.create_limit("api", 1, timedelta(milliseconds=300))
    client.alter_queue("q", limits=["api"])
    client.enqueue_many("q", range(3))
    sent, send = [], Exchange._send
    monkeypatch.setattr(Exchange, "_send", lambda *a: sent.extend(a[3].polls) or send(*a))
    with running(Worker(client, {"q": (record := Record())}, poll_interval=LONG_POLL)):
        record.wait(3)
    assert len(sent) < 25


def test_a_pause_needs_only_the_worker_capability(client, limited, as_role):
    def throttle(_job):
        raise PauseLimit("api", HOUR)

    client.enqueue("q")
    info = as_role("worker").info
    own = Client(make_conninfo(info.dsn, password=info.password))
    with own, running(worker := Worker(own, {"q": throttle})):
        wait_until(lambda: worker.report.released == 1)
    assert client.limits()[0].paused


def test_nothing_is_released_or_claimed_until_the_pause_is_stored(
    client, conn, limited, monkeypatch
):
    client.create_queue("shares", limits=["api"])
    client.create_queue("free")
    refused, allowed, call = threading.Event(), threading.Event(), OwnSession.call

    def locked_at_first(self, function, *arguments, **keywords):
        if function == "pause_limits" and not allowed.is_set():
            refused.set()
            raise psycopg.errors.LockNotAvailable
        return call(self, function, *arguments, **keywords)

    def handle(job):
        record(job)
        if job.payload == "first":
            raise PauseLimit("api", HOUR)

    monkeypatch.setattr(OwnSession, "call", locked_at_first)
    record = Record()
    client.enqueue_many("q", ["first", "second"])
    handlers = dict.fromkeys(["q", "shares", "free"], handle)
    with running(worker := Worker(client, handlers, concurrency=1)):
        assert refused.wait(WAIT_TIMEOUT)
        client.enqueue("shares", "third")
        for n in range(3):
            client.enqueue("free", n)
            wait_until(lambda: worker.report.acked == n + 1)  # noqa: B023
        assert states(conn) == [("running", 1), ("ready", 0), ("ready", 0)]
        allowed.set()
        wait_until(lambda: worker.report.released == 1)
    assert (record.payloads, client.limits()[0].paused) == (["first", 0, 1, 2], True)
