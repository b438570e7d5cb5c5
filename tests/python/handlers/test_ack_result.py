"""`ack(conn=..., result=...)` stores a result, and a worker warns of one that comes too late."""

import json
import os
from datetime import timedelta
from decimal import Decimal

import psycopg
import pytest

from pgq_sql import AsyncClient, BatchConsumer, Client, ResultNotKept, RunningJob, Worker
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks, async_current_job, current_job
from pgq_sql.testing import drain
from support.client.drivers import DRIVERS

QUEUE_OPTIONS = {"max_payload": 1000}
LATE = "the handler returned it after its own ack"


def ack(**options):
    with psycopg.connect(os.environ["PGQ_DSN"]) as conn:
        conn.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        conn.execute("insert into notes (text) values ('done')")
        current_job().ack(conn=conn, **options)


async def ack_and_return(job, options):
    if isinstance(job, RunningJob):
        with psycopg.connect(os.environ["PGQ_DSN"]) as conn:
            job.ack(conn=conn, **options)
    else:
        async with await psycopg.AsyncConnection.connect(os.environ["PGQ_DSN"]) as conn:
            await job.ack(conn=conn, **options)
    return "returned"


def late_results(caplog):
    return [message for message in caplog.messages if LATE in message]


def test_a_given_result_is_stored_and_a_late_one_is_reported_once(mode, client, caplog):
    ids = [mode.enqueue(client, ack_and_return, one) for one in ({"result": [1]}, {}, {})]

    assert mode.run(client).acked == 3

    assert [client.get_result(one).result for one in ids] == [[1], None, None]
    (warning,) = late_results(caplog)
    assert warning.startswith(f"job {ids[1]} ")
    assert warning.endswith("job.ack(conn=..., result=...)")


def test_the_result_is_converted_and_checked_like_a_return_value(client, conn):
    tasks = Tasks(client)

    @tasks.task(queue="q")
    def price(n: int) -> Decimal | None:
        ack(result=[Decimal("9.90"), None, object()][n])

    decimal, none, invalid = (price.enqueue(n) for n in range(3))
    drain(client, tasks)

    assert (decimal.result(0), none.result(0)) == (Decimal("9.90"), None)
    with pytest.raises(ResultNotKept, match="task price: result"):
        invalid.result(0)
    assert conn.execute("select count(*) from notes").fetchone() == (3,)


@pytest.mark.parametrize("keeps", [False, True], ids=["keep_done", "keep_for"])
@pytest.mark.parametrize("text", ["x", "x" * 2000, "\0"], ids=["small", "large", "NUL"])
def test_a_result_that_cannot_be_stored_does_not_undo_the_work(client, conn, caplog, text, keeps):
    tasks = Tasks(client)

    @tasks.task(queue="q", keep_done=timedelta(0) if keeps else None)
    def export() -> str:
        if keeps:
            current_job().keep_for(timedelta(days=1))
        ack(result=text)
        return text

    job = export.enqueue()
    assert drain(client, tasks, reraise=True).acked == 1

    assert conn.execute("select count(*) from notes").fetchone() == (1,)
    if text == "x":
        assert job.result(0) == text
    else:
        with pytest.raises(ResultNotKept):
            job.result(0)
    assert ("result dropped" in caplog.text) == (text != "x")


@pytest.mark.parametrize("keeps", [False, True], ids=["keep_done", "keep_for"])
@pytest.mark.parametrize("driver", DRIVERS)
def test_each_driver(client, database, driver, keeps):
    tasks = Tasks(client)

    @tasks.task(queue="q")
    def export() -> list[str] | None:
        with DRIVERS[driver](database) as app:
            job = async_current_job() if isinstance(app.client, AsyncClient) else current_job()
            if keeps:
                job.keep_for(timedelta(days=1))
            app.wait(job.ack(conn=app.conn, result=['a "b"', "{c}"]))
            app.commit()

    job = export.enqueue()
    drain(client, tasks, reraise=True)

    assert job.result(0) == ['a "b"', "{c}"]


@pytest.mark.parametrize("value", [None, 7])
def test_only_a_value_is_reported_as_late(client, caplog, value):
    tasks = Tasks(client)

    @tasks.task(queue="q")
    def count():
        with current_job().transaction():
            return value

    count.enqueue()
    assert tasks.worker().run(until_idle=True).acked == 1
    assert len(late_results(caplog)) == (value is not None)


def test_a_celery_handle_reads_the_result(client, caplog):
    tasks = Tasks(client)

    @App(tasks).task(queue="q")
    def total(options):
        ack(**options)

    handles = total.delay({"result": Decimal(3)}), total.delay({})
    drain(client, tasks, reraise=True)

    assert [one.result for one in handles] == [Decimal(3), None]
    assert not late_results(caplog)


@pytest.mark.parametrize("value", ["x", {"a": 1}, [1], {"result": "ok", "n": 3}, {"dropped": 0}])
def test_a_celery_handle_reads_a_plain_result_as_atomic_ack_stores_it(client, value):
    @App(Tasks(client)).task(queue="q")
    def total(): ...

    handle = total.delay()
    (job,) = client.claim("q", "me")
    client.ack(job.job_id, job.token, value)

    assert handle.get(0) == value


async def ack_in_transaction(job, value):
    if isinstance(job, RunningJob):
        with job.transaction() as conn:
            job.ack(conn=conn, result=value)
    else:
        async with job.transaction() as conn:
            await job.ack(conn=conn, result=value)
    return value


async def ack_on_cursor(job, value):
    if isinstance(job, RunningJob):
        with job.transaction() as conn, conn.cursor() as cursor:
            job.ack(conn=cursor, result=value)
    else:
        async with job.transaction() as conn, conn.cursor() as cursor:
            await job.ack(conn=cursor, result=value)
    return value


def test_an_ack_in_the_transaction_of_the_job_gives_it_the_result(mode, client, caplog):
    job_ids = [mode.enqueue(client, one, 4) for one in (ack_in_transaction, ack_on_cursor)]

    assert mode.run(client).acked == 2

    assert [client.get_result(job_id).result for job_id in job_ids] == [4, 4]
    assert not late_results(caplog)


def test_acks_on_a_cursor_of_the_transaction_of_a_batch(client):
    def handle(batch):
        with batch.transaction() as conn, conn.cursor("named") as cursor:
            batch[0].ack(conn=cursor, result=4)
            batch[1].ack(conn=cursor)

    job_ids = [client.enqueue("q").job_id for _ in range(2)]

    assert Worker(client, {"q": BatchConsumer(handle)}).run(until_idle=True).acked == 2

    assert [client.get_result(job_id).result for job_id in job_ids] == [4, None]


@pytest.mark.parametrize(
    ("value", "cause"),
    [(float("nan"), "$.a: nan is not"), ("\0", "$.a: NUL"), ({1}, "dumps raised TypeError")],
)
def test_a_result_that_a_custom_dumps_cannot_store_is_dropped(client, caplog, value, cause):
    def handle(job):
        with job.transaction() as conn:
            job.ack(conn=conn, result={"a": value})

    client.enqueue("q")
    with Client(dumps=json.dumps) as custom:
        assert drain(custom, {"q": handle}, reraise=True).acked == 1

    assert cause in caplog.text


def test_a_celery_task_acks_with_a_long_result_in_one_snapshot(client):
    client.alter_queue("q", max_payload=5000)
    tasks = Tasks(client)

    @App(tasks).task(queue="q")
    def export():
        ack(result="x" * 2000)

    handle = export.delay()
    drain(client, tasks, reraise=True)

    assert handle.get(0) == "x" * 2000
