"""At an ordinary rate, a worker relies on notifications, and polls only for what they can miss."""

import math
import threading
import time
from contextlib import closing
from datetime import timedelta

import pytest

from pgq_sql import UnknownOption, Worker
from pgq_sql.worker._core._notification_load import NotificationLoad
from pgq_sql.worker._core._poll_policy import DEFERRING
from pgq_sql.worker._core._session import OwnSession
from support.postgres.servers import wait_until
from support.worker.workers import (
    NEVER,
    WAIT_TIMEOUT,
    Gate,
    Record,
    kill,
    listening,
    running,
)

FOREVER = timedelta(seconds=NEVER)


@pytest.fixture
def low_load(monkeypatch):
    """The machine's speed does not make a queue count as busy."""
    monkeypatch.setattr(NotificationLoad, "is_high", lambda *_: False)


def wait_until_watching(worker):
    """Return the policy of the queue, once only a notification will cause the next claim."""
    wait_until(lambda: worker._dispatcher, WAIT_TIMEOUT)
    policy = worker._dispatcher._pollers["q"].policy
    wait_until(lambda: policy.expects_notification and policy.pause, WAIT_TIMEOUT)
    return policy


@pytest.mark.usefixtures("no_polling", "low_load")
@pytest.mark.parametrize("handler_runs", [True, False])
def test_a_stopping_worker_hands_over_at_once(client, conn, handler_runs):
    conn.execute(f'listen "{client.wait_begin("q", conn=conn)}"')
    gate = Gate()
    worker = Worker(client, {"q": gate}, poll_interval=FOREVER, drain_timeout=FOREVER)
    with running(worker):
        wait_until_watching(worker)
        client.enqueue("q")
        gate.wait(1)
        if not handler_runs:
            gate.open.set()
            wait_until(lambda: worker.report.acked, WAIT_TIMEOUT)
        worker.stop()
        with closing(conn.notifies(timeout=WAIT_TIMEOUT / 2)) as received:
            was_handed_over = any(one.payload == "full" for one in received)
        gate.open.set()
    assert was_handed_over


def test_a_cancel_is_noticed_when_the_listener_connects_again(client, conn):
    client.alter_queue("q", visibility_timeout=FOREVER)
    jobs, may_connect = [], threading.Event()

    def handle(job):
        jobs.append(job)
        job.lost.wait(WAIT_TIMEOUT)

    worker = Worker(client, {"q": handle})
    connect = worker._connect_listener
    worker._connect_listener = lambda: may_connect.wait(WAIT_TIMEOUT) and connect()
    may_connect.set()
    with running(worker):
        policy = wait_until_watching(worker)
        job_id = client.enqueue("q").job_id
        wait_until(lambda: jobs, WAIT_TIMEOUT)
        may_connect.clear()
        kill(conn)
        wait_until(lambda: not policy.is_listening, WAIT_TIMEOUT)
        conn.execute("select pgq_sql.cancel(%s)", [job_id])
        may_connect.set()
        assert jobs[0].lost.wait(WAIT_TIMEOUT / 2)


@pytest.mark.usefixtures("no_polling", "low_load")
def test_a_full_worker_ends_the_deferral_of_the_others(client):
    gate, record = Gate(), Record()
    first = Worker(client, {"q": gate}, concurrency=1, poll_interval=FOREVER)
    second = Worker(client, {"q": record}, poll_interval=FOREVER)
    with running(first), running(second):
        wait_until_watching(first)
        policy = wait_until_watching(second)
        with second._dispatcher._lock:
            policy.state, policy.deferral = DEFERRING, math.inf
        client.enqueue("q")
        gate.wait(1)
        client.enqueue("q")
        record.wait(1)
        gate.open.set()


@pytest.mark.usefixtures("no_polling")
def test_a_burst_fills_every_slot_of_an_idle_worker(client, conn):
    gate = Gate()
    with running(Worker(client, {"q": gate}, concurrency=12, poll_interval=FOREVER)):
        wait_until(lambda: listening(conn), WAIT_TIMEOUT)
        client.enqueue_many("q", list(range(12)))
        gate.wait(12)
        gate.open.set()


@pytest.mark.usefixtures("no_polling", "low_load")
def test_two_statements_for_each_job(client, conn, monkeypatch):
    statements, run = [], OwnSession._run

    def recording(self, text, values):
        try:
            return run(self, text, values)
        finally:
            statements.append(text)

    monkeypatch.setattr(OwnSession, "_run", recording)
    worker = Worker(client, {"q": Record()}, poll_interval=FOREVER, report_interval=None)
    with running(worker):
        wait_until(lambda: listening(conn), WAIT_TIMEOUT)
        for number in range(1, 12):
            client.enqueue("q")
            wait_until(lambda: worker.report.acked == number, WAIT_TIMEOUT)  # noqa: B023
            if number == 1:
                statements.clear()
        # The claim with which watching begins can come after the first job.
        assert len(statements) in (20, 21)
        assert listening(conn)


def test_a_job_runs_after_the_listener_has_lost_its_connection(client, conn):
    record = Record()
    with running(Worker(client, {"q": record}, poll_interval=FOREVER)):
        wait_until(lambda: listening(conn), WAIT_TIMEOUT)
        kill(conn)
        conn.execute("select pgq_sql.enqueue('q')")
        record.wait(1)


def test_a_job_that_commits_behind_the_watermark_runs_without_another_notification(
    client, conn, connect
):
    record, producer = Record(), connect(autocommit=False)
    behind = "select exists (select from pgq_sql.mark where head > %s)"
    with running(Worker(client, {"q": record}, poll_interval=FOREVER)):
        wait_until(lambda: listening(conn), WAIT_TIMEOUT)
        client.enqueue("q", "late", conn=producer)
        enqueued_by = conn.execute("select clock_timestamp()").fetchone()
        while not conn.execute(behind, enqueued_by).fetchone()[0]:
            client.enqueue("q", "other")
            time.sleep(0.1)  # the watermark passes a producer after two seconds
        producer.commit()
        wait_until(lambda: "late" in record.payloads, WAIT_TIMEOUT)


def test_the_client_does_not_take_the_row_of_next_claim_for_a_job(client):
    with pytest.raises(UnknownOption, match="next_claim"):
        client.settle_and_claim(["q"], "w", options={"next_claim": True})
