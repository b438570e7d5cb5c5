"""A free worker starts a ready job without waiting for `poll_interval`."""

import logging
import threading
from datetime import timedelta

import pytest

from pgq_sql import Worker
from pgq_sql.worker._core import _listener
from pgq_sql.worker._core._idle_locks import IdleLocks
from pgq_sql.worker._core._notification_load import NotificationLoad
from pgq_sql.worker._core._poll_policy import DEFERRING
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.worker.workers import (
    NEVER,
    WAIT_TIMEOUT,
    Gate,
    Record,
    listening,
    messages,
    running,
    set_timings,
)

FOREVER = timedelta(seconds=NEVER)
IS_WATCHED = "select not pgq_sql._no_idle_consumer((pgq_sql._find_queue(%s)).id)"


@pytest.fixture(autouse=True)
def low_load(monkeypatch):
    """The machine's speed does not make a queue count as busy."""
    monkeypatch.setattr(NotificationLoad, "is_high", lambda *_: False)


def wait_until_watched(conn, queue="q"):
    wait_until(lambda: scalar(conn, IS_WATCHED, queue), WAIT_TIMEOUT)


def wait_for_polls(worker, count):
    """Wait until the worker has polled the queue "q" that many more times."""
    policy = worker._dispatcher._pollers["q"].policy
    for _ in range(count):
        last = policy.answered_at
        wait_until(lambda: policy.answered_at > last, WAIT_TIMEOUT)  # noqa: B023


def has_found_the_queue_idle(worker):
    poller = worker._dispatcher and worker._dispatcher._pollers.get("q")
    return poller and poller.policy.answer.outcome == "idle"


@pytest.mark.usefixtures("no_polling")
@pytest.mark.parametrize("queues", [["q"], ["q", "other"], ["q*"]])
def test_a_job_whose_commit_sends_no_notification(client, conn, connect, queues):
    client.create_queue("other")
    record, producer = Record(), connect(autocommit=False)
    client.enqueue("q", conn=producer)
    worker = Worker(client, dict.fromkeys(queues, record), poll_interval=FOREVER)
    with running(worker):
        wait_until_watched(conn)
        wait_for_polls(worker, 2)
        producer.commit()
        record.wait(1)


@pytest.mark.usefixtures("no_polling")
@pytest.mark.parametrize("queues", [["q"], ["q", "other"], ["q*"]])
def test_a_job_that_is_enqueued_between_a_claim_and_the_start_of_listening(
    client, conn, connect, monkeypatch, queues
):
    may_listen, acquire = threading.Event(), IdleLocks.acquire

    def delayed_acquire(*arguments):
        may_listen.wait(WAIT_TIMEOUT)
        return acquire(*arguments)

    monkeypatch.setattr(IdleLocks, "acquire", delayed_acquire)
    client.create_queue("other")
    record, producer = Record(), connect(autocommit=False)
    worker = Worker(client, dict.fromkeys(queues, record), poll_interval=FOREVER)
    with running(worker):
        wait_until(lambda: has_found_the_queue_idle(worker), WAIT_TIMEOUT)
        client.enqueue("q", conn=producer)
        may_listen.set()
        wait_until_watched(conn)
        wait_for_polls(worker, 2)
        producer.commit()
        record.wait(1)


@pytest.mark.usefixtures("no_polling")
def test_a_check_of_empty_queues_notices_a_producer_that_will_not_notify(client, conn, connect):
    client.create_queue("other")
    client.alter_queue("q", notify=False)
    record, producer = Record(), connect(autocommit=False)
    worker = Worker(client, dict.fromkeys(["q", "other"], record), poll_interval=FOREVER)
    with running(worker):
        wait_until_watched(conn)
        policy = worker._dispatcher._pollers["q"].policy
        wait_until(lambda: policy.is_listening and not policy.reasons, WAIT_TIMEOUT)
        client.enqueue("q", conn=producer)
        worker._dispatcher._poll_all()
        worker._dispatcher._bell.ring()
        wait_for_polls(worker, 2)
        producer.commit()
        record.wait(1)


@pytest.mark.usefixtures("no_polling")
def test_the_next_job_of_a_group_after_an_ack_that_commits_late(client, conn, connect):
    client.alter_queue("q", visibility_timeout=FOREVER)
    client.enqueue_many("q", [1, 2], group_keys=["g", "g"])
    (first,) = client.claim("q", "other", visibility_timeout=FOREVER)
    record, consumer = Record(), connect(autocommit=False)
    client.ack(first.job_id, first.token, conn=consumer)
    worker = Worker(client, {"q": record}, poll_interval=FOREVER)
    with running(worker):
        wait_until_watched(conn)
        wait_for_polls(worker, 2)
        consumer.commit()
        record.wait(1)


def test_jobs_of_a_busy_group_do_not_make_the_worker_defer(client, conn, monkeypatch):
    set_timings(monkeypatch, max_deferral=0.01)
    gate = Gate()
    worker = Worker(client, {"q": gate}, poll_interval=FOREVER)
    with running(worker):
        wait_until_watched(conn)
        client.enqueue_many("q", [1, 2], group_keys=["busy", "busy"])
        gate.wait(1)
        parked = "select count(*) from pgq_sql.job where run_at = 'infinity'"
        for number in range(1, 10):
            wait_until(lambda: scalar(conn, parked) == number, WAIT_TIMEOUT)  # noqa: B023
            client.enqueue("q", group_key="busy")
        assert worker._dispatcher._pollers["q"].policy.state is not DEFERRING
        gate.open.set()


@pytest.mark.usefixtures("no_polling")
def test_the_worker_that_frees_a_place_under_max_running_takes_the_next_job(
    client, conn, monkeypatch
):
    set_timings(monkeypatch, max_deferral=NEVER)
    client.alter_queue("q", max_running=1, visibility_timeout=FOREVER)
    gate = Gate()
    worker = Worker(client, {"q": gate}, poll_interval=FOREVER)
    with running(worker):
        wait_until_watched(conn)
        client.enqueue("q")
        gate.wait(1)
        policy = worker._dispatcher._pollers["q"].policy
        wait_until(lambda: client.enqueue("q") and policy.state is DEFERRING, WAIT_TIMEOUT)
        gate.open.set()
        gate.wait(2)


@pytest.mark.usefixtures("no_polling")
# A worker forgets a pattern's queue that it finds missing, and then needs a poll to find it again.
@pytest.mark.parametrize(("name", "in_one_transaction"), [("q", False), ("q", True), ("q*", True)])
def test_a_queue_that_is_created_again_is_watched_again(
    client, conn, caplog, name, in_one_transaction
):
    record = Record()
    worker = Worker(client, {name: record}, poll_interval=FOREVER)
    with running(worker):
        wait_until_watched(conn)
        for count in range(1, 4):
            wait_until(lambda: not worker._dispatcher._pollers["q"].policy.reasons, WAIT_TIMEOUT)
            with conn.transaction():
                client.drop_queue("q", conn=conn)
                if in_one_transaction:
                    client.create_queue("q", conn=conn)
            client.create_queue("q")
            wait_until_watched(conn)
            client.enqueue("q")
            wait_until(lambda: worker.report.acked == count, WAIT_TIMEOUT)  # noqa: B023
    assert not in_one_transaction or messages(caplog.records, logging.ERROR) == []


@pytest.mark.usefixtures("no_polling")
def test_a_queue_that_is_created_after_the_start_is_watched_at_once(client, conn, caplog):
    record = Record()
    with running(Worker(client, {"q": record, "new": record}, poll_interval=FOREVER)):
        wait_until_watched(conn)
        wait_until(lambda: messages(caplog.records, logging.ERROR), WAIT_TIMEOUT)
        client.create_queue("new")
        client.enqueue("new")
        record.wait(1)


def test_the_locks_of_dropped_queues_are_released(client, conn, monkeypatch):
    monkeypatch.setattr(_listener, "MAX_ORPHANED_LOCKS", 2)
    with running(Worker(client, {"q": Record()})):
        wait_until_watched(conn)
        first = listening(conn)
        for _ in range(2):
            conn.execute("select pgq_sql.drop_queue('q'), pgq_sql.create_queue('q')")
            wait_until_watched(conn)
        wait_until(lambda: listening(conn) and first[0] not in listening(conn), WAIT_TIMEOUT)
