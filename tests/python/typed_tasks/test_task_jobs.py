"""A task's job reports its state and can be cancelled."""

import asyncio
from datetime import timedelta

import psycopg
import pytest

from pgq_sql import Client, DeadLetter, NotAllowed
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.testing import drain

HOUR = timedelta(hours=1)


def order(fail: bool = False) -> None:
    if fail:
        raise DeadLetter("no stock")


@pytest.fixture(params=["sync", "async"])
def call(request):
    """Calls a method of a job, or its asyncio version."""

    def call(job, name, *args, **kwargs):
        if request.param == "sync":
            return getattr(job, name)(*args, **kwargs)
        return asyncio.run(getattr(job, f"async_{name}")(*args, **kwargs))

    return call


def test_status_follows_the_job(client, call):
    client.create_queue("letters")
    client.create_queue("moving", dead_letter_queue="letters")
    tasks, seen = Tasks(client), []
    task = tasks.task(queue="q")(order)

    @tasks.task(queue="moving")
    def look() -> None:
        seen.append(call(look.job(current_job().job_id), "status"))

    jobs = [
        look.using(keep_done=timedelta(0)).enqueue(),
        task.using(keep_done=HOUR).enqueue(),
        task.enqueue(fail=True),
        task.using(queue="moving").enqueue(fail=True),
        task.using(delay=HOUR).enqueue(),
    ]
    assert [call(job, "status") for job in jobs] == ["ready"] * 4 + ["scheduled"]
    drain(client, tasks)
    assert [call(job, "status") for job in jobs] == [None, "done", "dead", "dead", "scheduled"]
    assert seen == ["running"]


def test_cancel(client, call):
    task = Tasks(client).task(queue="q", keep_done=HOUR)(order)
    job = task.using(children=[task.prepare()]).enqueue()
    assert call(job, "cancel", cascade=False) == "has children"
    assert call(job, "cancel") == "cancelled"
    assert (call(job, "status"), call(job, "cancel")) == ("cancelled", "gone")


def test_the_default_connection_is_joined(client, database, call):
    with psycopg.connect(database) as default:
        task = Tasks(client, conn=lambda: default).task(queue="q")(order)
        job = task.enqueue()
        assert call(job, "status") == "ready"
        default.commit()
        assert call(job, "cancel") == "cancelled"
        default.rollback()
        assert call(job, "status") == "ready"
        assert default.info.transaction_status == psycopg.pq.TransactionStatus.IDLE


def test_cancel_joins_a_given_connection(client, database):
    job = Tasks(client).task(queue="q")(order).enqueue()

    async def cancel():
        async with await psycopg.AsyncConnection.connect(database) as conn:
            assert await job.async_cancel(conn=conn) == "cancelled"
            await conn.rollback()

    asyncio.run(cancel())
    with psycopg.connect(database) as conn:
        assert job.cancel(conn=conn) == "cancelled"
        assert job.status() == "ready"
    assert job.status() == "cancelled"


def test_errors_name_the_capability(client, as_role, call):
    info = as_role("producer").info
    with Client(psycopg.conninfo.make_conninfo(info.dsn, password=info.password)) as producer:
        job = Tasks(producer).task(queue="q")(order).enqueue()
        for method, capability in {"status": "observer", "cancel": "control"}.items():
            with pytest.raises(NotAllowed) as error:
                call(job, method)
            assert capability in error.value.hint


def test_a_coroutine_reads_the_same_progress(client):
    job = Tasks(client).task(queue="q")(order).enqueue()
    assert asyncio.run(job.async_get_progress()) is None
    (claimed,) = client.claim("q", "w")
    client.heartbeat(claimed.job_id, claimed.token, progress={"rows": 3})
    assert asyncio.run(job.async_get_progress()) == job.get_progress() == {"rows": 3}


def test_coroutines_in_a_threaded_worker_do_not_block_their_loop_for_a_transaction(client):
    tasks, count = Tasks(client), 21  # one more than the worker's limit of transactions
    all_open = asyncio.Barrier(count)

    @tasks.task(queue="q", max_attempts=1, timeout=timedelta(seconds=30))
    async def charge() -> None:
        with current_job().transaction():
            await all_open.wait()

    for _ in range(count):
        charge.enqueue()
    assert tasks.worker(concurrency=count).run(until_idle=True).acked == count
