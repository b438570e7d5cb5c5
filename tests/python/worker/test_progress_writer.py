"""Progress in batches, with few privileges, at a strict isolation level and during failures."""

import json

import pytest
from psycopg.conninfo import make_conninfo
from psycopg_pool import ConnectionPool

from pgq_sql import BatchConsumer, Client, InvalidJson, Worker, testing
from pgq_sql.tasks import Tasks, current_job
from support.commands.cli import pgq
from support.postgres.servers import wait_until


def test_each_job_of_a_batch_has_its_own_progress(client, database):
    client.alter_queue("q", max_attempts=1)
    ids = [row.job_id for row in client.enqueue_many("q", ["a", "\x1b[2J"])]

    def handler(batch):
        for job in batch:
            job.set_progress([job.payload])
        with batch.transaction():
            batch[0].set_progress("rolled back")
            raise ValueError

    assert Worker(client, {"q": BatchConsumer(handler, size=2)}).run(until_idle=True).dead == 2
    assert [client.get_progress(one) for one in ids] == ["rolled back", ["\x1b[2J"]]
    assert "rolled back" in pgq(database, "job", str(ids[0])).out
    assert "\x1b" not in pgq(database, "job", str(ids[1])).out


def test_worker_capability_reads_an_earlier_attempt(client, as_role):
    job_id = client.enqueue("q").job_id
    (claimed,) = client.claim("q", "w")
    client.heartbeat(job_id, claimed.token, progress=0)
    client.release(job_id, claimed.token)
    info, seen = as_role("worker").info, []
    with Client(make_conninfo(info.dsn, password=info.password)) as limited:
        testing.drain(limited, {"q": lambda job: seen.append(job.get_progress())}, reraise=True)
    assert seen == [0]


def test_transaction_at_a_strict_level_still_acks(client, database):
    client.enqueue_many("q", [1, 2, 3])

    def handler(job):
        job.set_progress("before")
        with job.transaction():
            job.set_progress("inside")
            assert job.job_id not in [one.job.job_id for one in job._context.progress._due()]

    dsn = make_conninfo(database, options="-c default_transaction_isolation=serializable")
    with Client(dsn) as strict:
        assert testing.drain(strict, {"q": handler}, reraise=True).acked == 3


@pytest.mark.parametrize("level", ["serializable", "read committed"])
def test_a_pool_without_autocommit_has_the_default_level(client, database, level):
    client.enqueue("q")

    def handler(job):
        with job.transaction() as conn:
            assert not conn.autocommit
            assert (job.key in job._context.progress._deferred) == (level == "serializable")

    options = {"options": "-c default_transaction_isolation=" + level.replace(" ", r"\ ")}
    with ConnectionPool(database, min_size=1, kwargs=options) as pool:
        assert testing.drain(Client(pool), {"q": handler}, reraise=True).acked == 1


def test_locked_row_does_not_block_the_handler(client, conn):
    client.enqueue("q")

    def handler(job):
        with conn.transaction():
            conn.execute("select from pgq_sql.job for update")
            assert all(job.set_progress(n) for n in range(100))
        wait_until(lambda: client.get_progress(job.job_id) == 99, 30)
        job.lost.set()
        assert not job.set_progress("lost")
        assert job.get_progress() == 99

    testing.drain(client, {"q": handler}, reraise=True)


def test_value_that_only_the_server_rejects_is_dropped(client, database, caplog):
    client.enqueue("q")

    def handler(job):
        with pytest.raises(InvalidJson):
            job.set_progress("\0")
        job.set_progress([1e300] * 1000)

    with Client(database, dumps=json.dumps) as custom:
        assert testing.drain(custom, {"q": handler}, reraise=True).acked == 1
    assert "progress dropped: too large" in caplog.text


def test_producer_reads_the_progress_of_a_task(client):
    tasks = Tasks(client)

    @tasks.task(queue="q")
    def count() -> None:
        current_job().set_progress({"percent": 50})
        wait_until(lambda: job.get_progress() == {"percent": 50}, 30)

    job = count.enqueue()
    assert job.get_progress() is None
    assert testing.drain(client, tasks, reraise=True).acked == 1
