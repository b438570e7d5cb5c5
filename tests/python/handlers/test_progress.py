"""A handler reports and reads its progress in the same way in every mode."""

from datetime import timedelta

import pytest

from pgq_sql import Client, InvalidJson, PayloadTooLarge, Retry, RunningJob
from support.postgres.servers import wait_until


def report_and_fail(job, earlier):
    if job.attempt == 2:
        return earlier
    assert earlier is None
    for done in range(200):
        assert job.set_progress({"done": done})
    with pytest.raises(InvalidJson):
        job.set_progress({1, 2})
    with pytest.raises(PayloadTooLarge):
        job.set_progress([0] * 25_000)  # too large only with the spaces that the server adds
    raise Retry(timedelta(0))


async def resume(job, value):
    earlier = job.get_progress() if isinstance(job, RunningJob) else await job.get_progress()
    return report_and_fail(job, earlier)


def report_visibly(job, value):
    job.set_progress(value)
    with Client() as observer:
        wait_until(lambda: observer.get_job(job.job_id).progress == value, 30)


async def report_in_transaction(job, value):
    if isinstance(job, RunningJob):
        with job.transaction():
            report_visibly(job, "inside")
            job.set_progress(value)
            assert job.get_progress() == value
    else:
        async with job.transaction():
            report_visibly(job, "inside")
            job.set_progress(value)
            assert await job.get_progress() == value
    assert not job.set_progress("after the ack")


def test_progress(mode, client):
    client.alter_queue("q", max_attempts=2)
    acked = mode.enqueue(client, report_in_transaction, "é")
    resumed = mode.enqueue(client, resume)
    report = mode.run(client)
    assert (report.acked, report.retried, report.dead) == (2, 1, 0)
    assert client.wait(resumed, 0) == client.get_progress(resumed) == {"done": 199}
    assert client.get_job(acked).progress == "é"
