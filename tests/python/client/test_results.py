"""`keep_done=`, `wait` and `pgq wait`."""

import asyncio
import pickle
from datetime import timedelta

import pytest
from psycopg_pool import ConnectionPool

from pgq_sql import AsyncClient, Client, InvalidArgument, JobCancelled, JobFailed, ResultNotKept
from support.commands.cli import pgq, pgq_json

HOUR = timedelta(hours=1)


@pytest.fixture
def client(database):
    with ConnectionPool(database, min_size=1, timeout=5) as pool, Client(pool) as client:
        client.create_queue("q")
        yield client


def finish(client, result):
    (job,) = client.claim("q", "w")
    client.ack(job.job_id, job.token, result)


def test_the_only_connection_is_free_during_a_pause(client, monkeypatch):
    for result in ({"a": 1}, None, 0):
        monkeypatch.setattr(
            "pgq_sql.client._sync.results.sleep", lambda _, r=result: finish(client, r)
        )
        assert client.wait(client.enqueue("q", keep_done=HOUR).job_id) == result


def test_async(client, database):
    async def run():
        async with AsyncClient(database) as other:
            job = await other.enqueue("q", keep_done=HOUR)
            waiting = asyncio.create_task(other.wait(job.job_id))
            with pytest.raises(TimeoutError, match=r"within 0\.02 s"):
                await other.wait(job.job_id, timedelta(milliseconds=20))
            finish(client, 7)
            return await waiting

    assert asyncio.run(run()) == 7


def test_failures(client):
    client.create_queue("dlq")
    client.create_queue("forwarding", dead_letter_queue="dlq")
    for queue, letter_id in ("q", None), ("forwarding", 3):
        client.enqueue(queue, keep_done=HOUR)
        (job,) = client.claim(queue, "w")
        client.dead_letter(job.job_id, job.token, "bad\ntrace")
        with pytest.raises(JobFailed, match="is dead: failed: bad") as raised:
            client.wait(job.job_id)
        error = pickle.loads(pickle.dumps(raised.value))
        assert (error.reason, error.error, error.letter_id) == ("failed", "bad\ntrace", letter_id)
    job = client.enqueue("q", keep_done=HOUR)
    client.cancel(job.job_id)
    with pytest.raises(JobCancelled):
        client.wait(job.job_id)


def test_a_cancellation_names_the_dependency_that_failed(client):
    first = client.enqueue("q").job_id
    second = client.enqueue("q", depends_on=[first]).job_id
    client.dead_letter_job(first, "bad\ntrace")
    assert client.claim("q", "w") == []
    with pytest.raises(JobCancelled, match=f"cancelled because job {first} died: bad") as raised:
        client.wait(second)
    assert raised.value.reason == "cancelled"
    assert raised.value.error == f"job {first} died: bad\ntrace"


def test_a_result_that_is_not_kept(client):
    client.alter_queue("q", keep_done=timedelta(0))
    job = client.enqueue("q")
    with pytest.raises(ResultNotKept, match="will not be kept"):
        client.wait(job.job_id)
    finish(client, 1)
    with pytest.raises(ResultNotKept, match="was not kept"):
        client.wait(job.job_id)


def test_retention_survives_export_and_import(client, conn):
    client.subscribe("t", "q")
    client.publish("t", keep_done=HOUR)
    client.enqueue_many("q", [1], keep_done=HOUR)
    client.enqueue_tree({"queue": "q", "keep_done": HOUR, "children": [{"keep_done": HOUR}]})
    lines = list(client.export_jobs(["q"]))
    client.drop_queue("q", force=True)
    client.import_jobs(lines)
    assert conn.execute("select keep_done from pgq_sql.jobs").fetchall() == [(HOUR,)] * 4


def test_invalid_arguments(shared_client):
    with pytest.raises(TypeError, match="keep_done must be timedelta"):
        shared_client.enqueue("q", keep_done=5)
    with pytest.raises(InvalidArgument, match="both"):
        shared_client.enqueue("q", keep_done=HOUR, options={"keep_done": "1h"})
    for timeout in -1, float("nan"):
        with pytest.raises(InvalidArgument, match="timeout"):
            shared_client.wait(1, timeout)


def test_command_line(client, database):
    pgq(database, "enqueue", "q", "--keep-done", "1h")
    assert pgq(database, "wait", "1", "--timeout", "0", fails=True).code == 124
    finish(client, "ok")
    assert pgq(database, "wait", "1").out == '"ok"\n'
    assert pgq_json(database, "wait", "1") == {"job_id": 1, "result": "ok"}
    assert pgq(database, "wait", "2", fails=True).code == 1
