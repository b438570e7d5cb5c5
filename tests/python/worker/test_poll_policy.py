"""The pauses and states that the answers of the server lead to."""

import re
from types import SimpleNamespace

import pytest

from pgq_sql import Consumer
from pgq_sql.worker._core import _poll_policy
from pgq_sql.worker._core._poll_policy import (
    NOTIFIED,
    NOTIFIED_OF_LATER,
    OUTDATED,
    TRANSITIONS,
    Answer,
    PollPolicy,
)
from pgq_sql.worker._core._poller import QueuePoller
from pgq_sql.worker._runtime._timings import Timings
from support.postgres.servers import ROOT


class Queue:
    """A policy that has listened to an empty queue for a while. Each poll returns its pause."""

    def __init__(self):
        self.now = 0.0
        self.policy = PollPolicy(5.0, Timings())
        self.policy.set_listening(True)
        for _ in range(12):
            self.timed()

    def timed(self, outcome="idle", **answer):
        self.now = max(self.now, self.policy.poll_at())
        self.policy.end_poll(self.now, Answer(outcome, **answer), self.policy.begin_poll())
        return round(self.policy.poll_at() - self.now, 3)

    def notified(self, outcome="idle", has_jobs=True, **answer):
        self.policy.request_poll(NOTIFIED)
        return self.timed(outcome, has_jobs=has_jobs, **answer)


@pytest.fixture
def queue(monkeypatch):
    monkeypatch.setattr(_poll_policy, "jittered", float)
    return Queue()


def test_pauses_after_an_announced_job(queue):
    assert queue.notified() == 0.5
    assert [queue.timed() for _ in range(5)] == [1, 2, 4, 5, 5]


def test_pauses_are_short_while_producers_may_have_missed_the_listener(queue):
    queue.policy.set_listening(True)
    assert [queue.timed() for _ in range(4)] == [0.01, 0.02, 0.04, 0.08]


def test_pauses_are_short_after_a_job_without_a_notification(queue):
    assert queue.timed(has_jobs=True) == 0.01


def test_a_job_that_was_known_to_be_due_needs_no_notification(queue):
    assert queue.notified(due_in=0.2) == 0.2
    assert queue.timed(has_jobs=True) == 0.5


@pytest.mark.parametrize("outcome", ["poll", "blocked", "unknown"])
def test_pauses_are_short_if_no_notification_is_promised(queue, outcome):
    assert queue.notified(outcome) == 0.01


def test_a_queue_at_its_limit_is_not_polled_often_before_its_time(queue):
    assert queue.notified("blocked", due_in=60) == 0.5
    assert [queue.timed("blocked", due_in=60) for _ in range(4)] == [1, 2, 4, 5]
    assert queue.timed("blocked", due_in=0.2) == 0.2


def test_pauses_are_short_without_a_listener(queue):
    queue.policy.set_listening(False)
    assert [queue.timed(has_jobs=True) for _ in range(3)] == [0.01] * 3


def test_failed_claims(queue):
    assert [queue.timed("locked") for _ in range(9)][::2] == [0.01, 0.04, 0.16, 0.64, 1]
    assert not queue.policy.is_drained
    assert queue.timed("rejected") == 5
    assert queue.policy.is_drained


def test_a_worker_that_keeps_coming_second_claims_once_a_second(queue):
    for _ in range(10):
        queue.notified(has_jobs=False)
    queue.policy.request_poll(NOTIFIED)
    assert queue.policy.poll_at() == queue.now + 1
    queue.policy.receive_handover()
    assert queue.policy.poll_at() <= queue.now


def test_pauses_after_a_lost_race(queue):
    assert queue.notified("blocked", has_jobs=False, awaits_commit=True) == 0.5
    assert queue.timed("blocked", awaits_commit=True) == 0.5
    assert queue.timed() == 2
    assert queue.timed(has_no_work=True) == 5


def test_notifications_that_bring_no_jobs_do_not_prevent_the_end(queue):
    policy = queue.policy
    policy.request_poll(NOTIFIED)
    assert not policy.is_drained

    reasons = policy.begin_poll()
    policy.request_poll(NOTIFIED)  # the next one arrives before the answer
    policy.end_poll(queue.now, Answer("idle"), reasons)
    assert policy.is_drained

    policy.request_poll(OUTDATED)
    assert not policy.is_drained


def test_notifications_of_waiting_jobs_cause_a_claim_soon_and_no_deferral(queue):
    policy = queue.policy
    for _ in range(10):
        policy.request_poll(NOTIFIED_OF_LATER)
        assert policy.is_drained
        assert policy.poll_at() == queue.now + 0.05
        queue.timed()
    policy.request_poll(NOTIFIED)
    assert policy.poll_at() <= queue.now


@pytest.mark.parametrize(
    ("outcome", "reason", "defers"),
    [("idle", NOTIFIED, True), ("idle", OUTDATED, False), ("blocked", NOTIFIED, False)],
)
def test_only_an_announced_claim_defers_maintenance(queue, outcome, reason, defers):
    queue.notified(outcome)
    queue.policy.request_poll(reason)
    poller = QueuePoller("q", queue.policy, Consumer(print))
    assert poller.claim_request(1, 1, may_finish=False, is_settling=False).is_announced is defers


def test_work_that_a_handler_may_have_added_needs_a_claim_before_the_end(queue):
    queue.policy.request_poll(OUTDATED)
    queue.policy.found_work(queue.policy.begin_poll())
    assert queue.policy.needs_claim
    assert not queue.policy.is_drained


@pytest.mark.parametrize(
    ("polls", "listens"),
    [
        ([1], True),
        ([1, 1], False),
        pytest.param([1, 1, 0, 1, 0], False, id="polls that come just before the next job"),
        pytest.param([1, 1, 0, 0], True, id="the queue becomes idle"),
        pytest.param([1, 0] * 5 + [1], True, id="occasional jobs"),
    ],
)
def test_a_queue_whose_jobs_keep_coming_is_not_watched(queue, polls, listens):
    for jobs in polls:
        queue.timed("poll", has_jobs=bool(jobs))
    assert queue.policy.should_listen is listens
    queue.timed("rejected")
    assert queue.policy.should_listen


@pytest.mark.parametrize(
    ("verb", "fields", "claims"),
    [
        ("ack", {}, False),
        ("retry", {}, True),
        ("ack", {"group_key": "g"}, True),
        ("ack", {"parent_id": 7}, True),
    ],
)
def test_only_some_settlements_claim_from_a_light_queue(queue, verb, fields, claims):
    queue.notified()
    job = SimpleNamespace(**{"group_key": None, "parent_id": None} | fields)
    poller = QueuePoller("q", queue.policy, Consumer(print))
    assert poller.is_due(queue.now, [SimpleNamespace(job=job, verb=verb)]) is claims


def test_the_manual_draws_the_table():
    page = (ROOT / "docs/internals/worker.md").read_text().partition("## Polling")[2]
    drawn = {
        (state.name, event, end)
        for start, end, events in re.findall(r"(\w+) --> (\w+): (.*)", page)
        for event in events.split(", ")
        for state in TRANSITIONS
        if start in (state.name, "any")
    }
    assert drawn == {
        (state.name, event.name, end.name)
        for state, events in TRANSITIONS.items()
        for event, end in events.items()
    }


def test_a_queue_that_catches_up_yields_for_as_long_as_its_poll_took(queue):
    poller = QueuePoller("q", queue.policy, Consumer(print))
    queue.timed("again", has_jobs=True)
    queue.policy.yield_if_catching_up(took=0.1)
    queue.policy.request_poll(NOTIFIED)
    assert not poller.is_due(queue.now + 0.09, [SimpleNamespace(verb="retry")])
    assert poller.is_due(queue.now + 0.1, [])
    assert not queue.policy.is_drained


@pytest.mark.parametrize("outcome", ["again", "blocked"])
def test_a_queue_with_enough_jobs_does_not_yield(queue, outcome):
    queue.timed(outcome, has_jobs=True, is_full=True)
    queue.policy.yield_if_catching_up(took=0.1)
    assert queue.policy.poll_at() == queue.now
