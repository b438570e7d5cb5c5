"""Handlers that choose the retention of their job."""

from contextlib import nullcontext

import pytest

from pgq_sql import BatchConsumer
from support.worker.handlers import SECOND, every_drain, every_runner, outcomes, transaction

QUEUE_OPTIONS = {"keep_done": 600 * SECOND}


def keep_for_payload(job):
    if job.payload is not None:
        job.keep_for(job.payload * SECOND)


async def keep(work):
    jobs = work if isinstance(work, tuple) else [work]
    async with transaction(work) if jobs[0].queue.endswith("transaction") else nullcontext():
        for job in jobs:
            keep_for_payload(job)


@every_runner
def test_keep_for_overrides_the_queue(mode, client, conn):
    batch = BatchConsumer(keep, size=3)
    handlers = {"job": keep, "job.transaction": keep, "batch": batch, "batch.transaction": batch}
    for queue in handlers:
        client.create_queue(queue, **QUEUE_OPTIONS)
        client.enqueue_many(queue, [0, 900, None])
    assert outcomes(mode.run(client, handlers)) == {"acked": 12}
    kept = conn.execute("select keep_until - done_at from pgq_sql.done_job order by id")
    assert [duration / SECOND for (duration,) in kept] == [900, 600] * 4


@every_drain
def test_a_negative_duration_fails_the_handler(mode, client):
    client.enqueue("q", -1)
    with pytest.raises(ValueError, match="duration must be from 0"):
        mode.run(client, keep_for_payload, reraise=True)
