"""Runs the migration guide's translation of procrastinate's locks."""

from datetime import timedelta

import pytest

from pgq_sql.tasks import Tasks
from support.pages import code


@pytest.fixture
def index(client):
    client.create_queue("default")
    names = {"tasks": Tasks(client), "timedelta": timedelta}
    exec(code("docs/howto/from-other-queues.md#procrastinate", "python"), names)
    return names["index"]


def claim(client):
    return client.claim("default", "test", 10)


def test_the_latest_call_during_a_run_runs_afterwards(client, index):
    index.enqueue(1)
    (running,) = claim(client)
    assert [index.enqueue(version).outcome for version in (2, 3)] == ["inserted", "replaced"]
    assert not claim(client)
    client.ack(running.job_id, running.token)
    assert [job.payload for job in claim(client)] == [{"version": 3}]


def test_calls_during_an_outage_share_one_job(client, index):
    index.enqueue(0)
    (failed,) = claim(client)
    client.retry(failed.job_id, failed.token, "outage", delay=timedelta(hours=1))
    assert {index.enqueue(version).job_id for version in range(5)} == {failed.job_id}
    assert client.get_job(failed.job_id).attempt == 0


def test_other_jobs_of_the_queue_are_not_merged(client, index):
    index.enqueue(1)
    assert len({client.enqueue("default", {}).job_id for _ in range(5)}) == 5
