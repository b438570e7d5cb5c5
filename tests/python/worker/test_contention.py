"""A worker follows wait_advice. Its own poll_interval is too long to start any job."""

from datetime import timedelta

import pytest

from pgq_sql import Worker
from pgq_sql.worker._core import _contention
from pgq_sql.worker._core._contention import Contention
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.schema.injection import inject, redefine
from support.worker.workers import (
    NEVER,
    WAIT_TIMEOUT,
    Record,
    listening,
    running,
    set_timings,
    wait_until_listening,
)

pytestmark = pytest.mark.fresh

WATCHED = """
select array(select name::text from pgq_sql.queue
  where current and not pgq_sql._no_idle_consumer(id) order by 1)"""
ALL = ["q", "q2", "quiet"]


def advise(conn, poll_ms):
    conn.execute("update pgq_sql.advice set poll_ms = %s", [poll_ms])


def wait_until_watched(conn, queues):
    wait_until(lambda: scalar(conn, WATCHED) == queues, WAIT_TIMEOUT)


@pytest.fixture
def record():
    return Record()


@pytest.fixture
def queues():
    return ["q*"]


@pytest.fixture
def contended(client, conn, monkeypatch, record, queues):
    """A running worker that has given up the idle locks of a paused queue and of a delayed one."""
    set_timings(monkeypatch, first_poll_pause=NEVER, first_listening_pause=NEVER)
    monkeypatch.setattr(_contention, "RECENT", NEVER)
    monkeypatch.setattr(_contention, "SILENCE", NEVER)
    conn.execute("create table pgq_sql.advice as select 10 as poll_ms")
    inject(conn, redefine("wait_advice", "return query select a.poll_ms, 20 from advice a;"))
    for name in ALL:
        client.create_queue(name)
    client.pause_queue("q2")
    worker = Worker(client, dict.fromkeys(queues, record), poll_interval=timedelta(seconds=NEVER))
    with running(worker):
        # The worker asks for advice only if it receives both of these notifications.
        wait_until_listening(worker, ALL)
        client.cancel(client.enqueue("q", delay=timedelta(seconds=59)).job_id)
        client.enqueue("q2", "held")
        wait_until_watched(conn, ["quiet"])
        yield worker


@pytest.mark.usefixtures("contended")
def test_jobs_start_without_notifications_until_the_advice_ends(client, conn, record):
    client.enqueue("q", "polled")
    record.wait(1)
    client.resume_queue("q2")
    record.wait(2)
    assert scalar(conn, WATCHED) == ["quiet"]

    advise(conn, None)
    wait_until_watched(conn, ALL)
    client.enqueue("q", "notified")
    record.wait(3)
    assert record.payloads == ["polled", "held", "notified"]


def test_the_worker_follows_each_change_of_the_pause(client, conn, contended, record):
    advise(conn, NEVER * 1000)
    policy = contended._dispatcher._pollers["q"].policy
    wait_until(lambda: policy.advised_pause == NEVER, WAIT_TIMEOUT)
    client.enqueue("q")
    advise(conn, 10)
    record.wait(1)
    assert scalar(conn, WATCHED) == ["quiet"]


@pytest.mark.usefixtures("contended")
def test_a_consumer_that_does_not_ask_keeps_each_notification(client, connect):
    other = connect()
    other.execute(f'listen "{client.wait_begin("q", conn=other)}"')
    for _ in range(5):
        client.enqueue("q")
    assert len(list(other.notifies(timeout=WAIT_TIMEOUT, stop_after=5))) == 5


def test_a_patterns_queue_that_is_created_again_is_still_polled(client, contended, record):
    dispatcher = contended._dispatcher
    client.drop_queue("q", force=True)
    wait_until(lambda: "q" not in dispatcher._pollers, WAIT_TIMEOUT)
    client.create_queue("q")
    dispatcher.wake(["q*"])
    wait_until(lambda: "q" in dispatcher._pollers, WAIT_TIMEOUT)
    for count in range(1, 4):
        client.enqueue("q")
        record.wait(count)
    assert dispatcher._pollers["q"].policy.advised_pause == 0.01


@pytest.mark.parametrize("queues", [ALL])
@pytest.mark.usefixtures("contended")
def test_a_named_queue_that_is_created_again_is_still_polled(client, record, caplog):
    client.drop_queue("q", force=True)
    wait_until(lambda: "queue q: cannot claim" in caplog.text, WAIT_TIMEOUT)
    client.create_queue("q")
    client.enqueue("q", "new")
    record.wait(1)
    assert record.payloads == ["new"]


@pytest.mark.parametrize("encoding", ["LATIN1", "SQL_ASCII"])
def test_several_queues_are_watched_in_any_encoding(client, conn, database, record, encoding):
    client.create_queue("q2")
    handlers = dict.fromkeys(["q", "missing", "q2"], record)
    dsn = f"{database}&client_encoding={encoding}"
    with running(Worker(client, handlers, listener_dsn=dsn)):
        wait_until_watched(conn, ["q", "q2"])


def test_a_new_connection_begins_without_advice(conn, contended):
    [pid] = listening(conn)
    conn.execute("select pg_terminate_backend(%s)", [pid])
    wait_until_watched(conn, ALL)
    assert contended._dispatcher._pollers["q"].policy.advised_pause is None


def test_only_frequent_notifications_cause_a_call():
    contention = Contention()
    for now in (0, 2, 4):
        contention.add_notification(now, "q")
        assert contention.ask_at > NEVER
    contention.add_notification(4.5, "q")
    assert contention.ask_at <= 4.5

    contention.add_advice(4.5, None, 1000)
    contention.add_notification(5, "q")
    assert contention.ask_at > NEVER


def test_contention_that_returns_applies_to_the_same_queues_at_once():
    contention = Contention()
    for now, queue in (-80, "old"), (5, "a"), (5, "b"):
        contention.add_notification(now, queue)
    contention.add_advice(5, 10, 500)
    assert contention.polled == {"a", "b"}
    contention.add_advice(30, None, 10)
    assert not contention.polled
    contention.add_advice(30.1, 10, 500)
    assert contention.polled == {"a", "b"}
    contention.add_notification(60, "a")
    contention.add_advice(90, 10, 500)
    assert contention.polled == {"a"}
