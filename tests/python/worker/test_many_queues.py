"""Queue patterns, polling many queues, and working without settle_and_claim."""

import logging
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest

from pgq_sql import (
    InvalidArgument,
    Report,
    Worker,
)
from pgq_sql.testing import drain
from pgq_sql.worker._core._exchange import Exchange
from support.postgres.servers import wait_until
from support.worker.workers import SECOND, WAIT_TIMEOUT, Record, messages, running

QUEUE_OPTIONS = {"keep_done": timedelta(days=1), "max_payload": 100, "max_attempts": 2}
QUICKLY = SECOND / 50


@pytest.mark.parametrize("run", [drain, lambda *given: Worker(*given).run(until_idle=True)])
def test_a_name_takes_precedence_over_a_pattern(client, run):
    for name in ("t.a", "t.b", "t.own", "other"):
        client.create_queue(name)
        client.enqueue(name, name)
    matched, own = Record(), Record()
    assert run(client, {"t.*": matched, "t.own": own, "none.*": own}).acked == 3
    assert (sorted(matched.payloads), own.payloads) == (["t.a", "t.b"], ["t.own"])


def test_a_pattern_follows_created_and_dropped_queues(client, caplog):
    worker = Worker(client, {"t.*": Record()}, poll_interval=QUICKLY)
    with running(worker):
        for count in (1, 2):
            client.create_queue("t.a")
            client.enqueue("t.a")
            wait_until(lambda count=count: worker.report.acked == count, WAIT_TIMEOUT)
            client.drop_queue("t.a")
            wait_until(lambda: "t.a" not in worker._dispatcher._pollers, WAIT_TIMEOUT)
        assert worker.health().ready
    assert messages(caplog.records, logging.ERROR) == []


@pytest.mark.parametrize("pattern", ["t.[ab]*", "t?*", "a.*, b.*", "%*", "é*", "t*\n", "\0*"])
def test_rejects_a_pattern_that_cannot_match(client, pattern):
    with pytest.raises(InvalidArgument, match="queue pattern"):
        Worker(client, {pattern: Record()})


def test_rejects_a_name_that_is_not_a_string(client):
    with pytest.raises(TypeError, match="queue name must be str, not int"):
        Worker(client, {3: Record()})


def test_until_idle_does_not_wait_for_the_jobs_of_other_workers(client):
    for name in (f"t{number}" for number in range(20)):
        client.create_queue(name)
        client.enqueue(name)
        client.claim(name, "other", visibility_timeout=timedelta(hours=1))
    worker = Worker(client, {"t*": Record()}, concurrency=1, poll_interval=SECOND / 1000)
    with ThreadPoolExecutor() as pool:
        try:
            assert pool.submit(worker.run, until_idle=True).result(WAIT_TIMEOUT) == Report()
        finally:
            worker.stop()


def test_empty_queues_share_a_poll(client, monkeypatch):
    names = [f"t{number}" for number in range(20)]
    for name in names:
        client.create_queue(name)
    claims, polls, run = Counter(), [], Exchange._send

    def count(self, settlements, lock_timeout, reply, session):
        requests = [poll.request for poll in reply.polls]
        claims.update(one.queue for one in requests if one.n)
        polls.append(sum(not one.n for one in requests))
        run(self, settlements, lock_timeout, reply, session)

    monkeypatch.setattr(Exchange, "_send", count)
    record = Record()
    with running(Worker(client, dict.fromkeys(names, record), poll_interval=QUICKLY, listen=False)):
        wait_until(lambda: polls.count(20) >= 3, WAIT_TIMEOUT)
        assert claims == Counter(names)
        client.enqueue("t1", delay=QUICKLY)
        client.schedule("tick", "t2", every=SECOND)
        wait_until(lambda: {job.queue for job in record.jobs} == {"t1", "t2"}, WAIT_TIMEOUT)
