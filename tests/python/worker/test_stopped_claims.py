"""A worker claims again at once after a claim that stopped early, and backs off after any other."""

import math
import time
from datetime import timedelta

import pytest

from pgq_sql import Consumer, Worker
from pgq_sql.testing import drain
from pgq_sql.worker._core._messages import CLAIM_AGAIN, UNKNOWN_DELAY, Poll
from pgq_sql.worker._core._polling import Queues
from support.worker.workers import Record

HOUR = timedelta(hours=1)


@pytest.mark.parametrize("run", [drain, lambda *given: Worker(*given).run(until_idle=True)])
def test_reaches_a_job_behind_many_unevaluated_ones(client, conn, run):
    client.create_queue("other")
    conn.execute("""
        select pgq_sql.enqueue('other', delay => '1 day'), pgq_sql.enqueue('other');
        select pgq_sql.enqueue_many('q', array_fill('1'::jsonb, '{2400}'), depends_on => '{1,2}');
        select pgq_sql.enqueue('q', '"last"', depends_on => '{2}');
        select pgq_sql.pop('other')""")
    record = Record()
    assert run(client, {"q": record}).acked == 1
    assert record.payloads == ["last"]


def test_drain_skips_a_queue_that_is_dropped_after_it_matched(client, monkeypatch):
    for name in ("t.a", "t.b"):
        client.create_queue(name)
    client.enqueue("t.b")
    matches = client.poll_queues(["t.*"])
    client.drop_queue("t.a")
    monkeypatch.setattr(type(client), "poll_queues", lambda *_: matches)
    assert drain(client, {"t.*": Record()}).acked == 1


def after_empty_claims(client, *delays):
    """Returns the poller of a queue with a due job, after claims with these results."""
    options = Worker(client, {"q": print}, poll_interval=HOUR)._options
    queues = Queues({"q": Consumer(print)}, options)
    for delay in delays:
        request = queues["q"].begin_poll(1, with_due_time=True)
        queues.record(Poll(request, due_in=-1, delay=delay))
    return queues["q"]


def test_backs_off_while_a_due_job_cannot_be_claimed(client):
    poller = after_empty_claims(client, *[UNKNOWN_DELAY] * 20)
    assert poller.poll_at() > time.monotonic() + 600


def test_claims_at_once_after_a_claim_that_stopped_early(client):
    poller = after_empty_claims(client, *[UNKNOWN_DELAY] * 20, CLAIM_AGAIN)
    assert poller.poll_at() == -math.inf
    poller.wake()
    assert poller.needs_due_time


def test_claims_when_a_rate_limit_allows_it(client):
    poller = after_empty_claims(client, *[30.0] * 20)
    assert poller.poll_at() <= time.monotonic() + 30
