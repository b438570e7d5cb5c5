"""At an ordinary rate, a worker relies on notifications, and polls only for what they can miss."""

import logging
import math
import time
from datetime import timedelta
from types import SimpleNamespace

import pytest

from pgq_sql import Consumer, UnknownOption, Worker
from pgq_sql.worker._core import _polling
from pgq_sql.worker._core._messages import Poll
from pgq_sql.worker._core._polling import QueuePoller, Queues
from pgq_sql.worker._core._session import OwnSession
from support.install.upgrade import migrate
from support.postgres.servers import wait_until
from support.worker.workers import (
    NEVER,
    WAIT_TIMEOUT,
    Gate,
    Record,
    kill,
    listening,
    messages,
    running,
)

FOREVER = timedelta(seconds=NEVER)


class Simulation:
    """The polling of the queue "q" on a clock that the test advances."""

    def __init__(self, client, monkeypatch):
        self.now = 1000.0
        monkeypatch.setattr(_polling, "time", SimpleNamespace(monotonic=lambda: self.now))
        monkeypatch.setattr(_polling, "jittered", float)
        self.queues = Queues({"q": Consumer(print)}, Worker(client, {"q": print})._options)
        self.poller = self.queues["q"]
        self.poller.listening_since = 0

    def poll(self, jobs=0, *, outcome="idle", due_in=None, commit=0.001):
        """Return the pause after a claim with this result."""
        poll = Poll(self.poller.begin_poll(8, with_due_time=False), [[None] * jobs])
        poll.set_next_claim(outcome, due_in)
        self.queues.record(poll, commit)
        return round(self.poller.poll_at() - self.now, 3)

    def notified(self, after, jobs=1, **result):
        self.now += after
        self.poller.wake()
        return self.poll(jobs, **result)

    def timed(self, jobs=0):
        self.now = self.poller.poll_at()
        return self.poll(jobs)


@pytest.fixture
def simulation(client, monkeypatch):
    return Simulation(client, monkeypatch)


def test_pauses_after_an_announced_job(simulation):
    assert simulation.notified(1) == 0.5
    assert [simulation.timed() for _ in range(6)] == [0.5, 1, 2, 4, 5, 5]


def test_pauses_are_short_while_producers_may_have_missed_the_listener(simulation):
    simulation.poller.listening_since = simulation.now
    assert simulation.poll() == 0.01
    assert [simulation.timed() for _ in range(4)] == [0.01, 0.02, 0.04, 0.08]


def test_pauses_are_short_after_a_job_without_a_notification(simulation):
    simulation.notified(1)
    assert simulation.timed(jobs=1) == 0.01


def test_a_job_that_was_known_to_be_due_needs_no_notification(simulation):
    assert simulation.notified(1, due_in=0.2) == 0.2
    assert simulation.timed(jobs=1) == 0.5


@pytest.mark.parametrize("outcome", ["poll", "blocked"])
def test_pauses_are_short_if_no_notification_is_promised(simulation, outcome):
    assert simulation.notified(1, outcome=outcome) == 0.01


def test_pauses_are_short_without_a_listener(simulation):
    simulation.poller.listening_since = math.inf
    assert simulation.notified(1) == 0.01


@pytest.mark.parametrize(
    ("rate", "commit", "watched"),
    [(5, 0.001, True), (200, 0.001, True), (1000, 0.001, False), (200, 0.005, False)],
)
def test_producers_stop_notifying_before_their_commits_queue_up(simulation, rate, commit, watched):
    for _ in range(rate):
        simulation.notified(1 / rate, commit=commit)
    assert simulation.poller.watched is watched


@pytest.mark.parametrize(("rate", "watched"), [(300, True), (500, False)])
def test_a_high_rate_is_polled_even_if_commits_are_quick(simulation, rate, watched):
    for _ in range(rate):
        simulation.notified(1 / rate, commit=0.0001)
    assert simulation.poller.watched is watched


@pytest.mark.parametrize(
    ("verb", "fields", "claims"),
    [
        ("ack", {}, 0),
        ("retry", {}, 1),
        ("ack", {"group_key": "g"}, 1),
        ("ack", {"parent_id": 7}, 1),
    ],
)
def test_only_some_settlements_claim_from_a_light_queue(simulation, verb, fields, claims):
    simulation.notified(1)
    job = SimpleNamespace(**{"group_key": None, "parent_id": None} | fields)
    settlements = [SimpleNamespace(job=job, verb=verb)]
    assert len(simulation.queues.plan(8, settlements, may_finish=False, can_poll=True)) == claims


def test_a_worker_that_keeps_coming_second_claims_once_a_second(simulation):
    for _ in range(10):
        simulation.notified(1, jobs=0)
    simulation.poller.wake()
    assert simulation.poller.poll_at() == simulation.now + 1
    simulation.poller.unmute()
    assert simulation.poller.poll_at() <= simulation.now


@pytest.mark.usefixtures("no_polling")
def test_a_full_worker_ends_the_deferral_of_the_others(client, conn, monkeypatch):
    monkeypatch.setattr(_polling, "BUSY_LOAD", math.inf)
    gate, record = Gate(), Record()
    first = Worker(client, {"q": gate}, concurrency=1, poll_interval=FOREVER)
    second = Worker(client, {"q": record}, poll_interval=FOREVER)
    with running(first), running(second):
        wait_until(lambda: len(listening(conn)) == 2, WAIT_TIMEOUT)
        pollers = [one._dispatcher._pollers["q"] for one in (first, second)]
        wait_until(lambda: all(one.is_light for one in pollers), WAIT_TIMEOUT)
        with second._dispatcher._lock:
            pollers[1]._muted_until = pollers[1].next_poll = math.inf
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


def test_the_load_includes_every_queue(simulation):
    simulation.queues["other"] = other = QueuePoller("other", 5.0, Consumer(print))
    other.listening_since = 0
    own = simulation.poller
    for poller in [own, other] * 100:
        simulation.poller = poller
        simulation.notified(1 / 200, commit=0.005)
    assert simulation.queues.watched() == set()


def test_a_downgrade_does_not_interrupt_the_claims(client, conn, caplog):
    record = Record()
    with running(Worker(client, {"q": record}, poll_interval=FOREVER, report_interval=None)):
        wait_until(lambda: listening(conn), WAIT_TIMEOUT)
        migrate(conn, "0004")
        client.enqueue("q")
        record.wait(1)
    assert messages(caplog.records, logging.ERROR) == []


@pytest.mark.usefixtures("no_polling")
def test_two_statements_for_each_job(client, conn, monkeypatch):
    monkeypatch.setattr(_polling, "BUSY_LOAD", math.inf)  # the machine's speed must not matter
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
