"""Handlers that choose the retention of their job."""

from contextlib import nullcontext

import pytest

from pgq_sql import BatchConsumer, Worker
from pgq_sql.testing import drain
from support.consumers import run_async
from support.process_app import keep_for_payload
from support.servers import ROOT
from support.sql import scalar
from support.workers import SECOND

QUEUE_OPTIONS = {"max_attempts": 1, "keep_done": 600 * SECOND}


@pytest.fixture
def kept(client, conn):
    client.enqueue_many("q", [0, 900, None])
    query = "select array_agg(keep_until - done_at order by id) from pgq_sql.done_job"
    return lambda: [duration / SECOND for duration in scalar(conn, query)]


@pytest.mark.parametrize("in_transaction", [False, True])
def test_batch(client, kept, in_transaction):
    def handle(batch):
        with batch.transaction() if in_transaction else nullcontext():
            for job in batch:
                keep_for_payload(job)

    assert Worker(client, {"q": BatchConsumer(handle, size=3)}).run(until_idle=True).acked == 3
    assert kept() == [900, 600]


def test_coroutine_transaction(database, kept):
    async def handle(job):
        async with job.transaction():
            keep_for_payload(job)

    assert run_async(database, {"q": handle}).acked == 3
    assert kept() == [900, 600]


def test_child_process(client, kept, monkeypatch):
    monkeypatch.setenv("PGQ_DSN", client._database.conninfo)
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "tests"))
    assert Worker(client, {"q": keep_for_payload}, processes=1).run(until_idle=True).acked == 3
    assert kept() == [900, 600]


def test_negative_duration_fails_the_handler(client):
    client.enqueue("q", -1)
    with pytest.raises(ValueError, match="duration must be from 0"):
        drain(client, {"q": keep_for_payload}, reraise=True)
