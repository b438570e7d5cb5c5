"""A result that the database's encoding lacks is dropped, however the handler delivers it."""

import secrets
from datetime import timedelta

import psycopg
import pytest

from pgq_sql import AsyncClient, BatchConsumer, Client, RunningJob
from pgq_sql.celery import App
from pgq_sql.celery.exceptions import EncodeError
from pgq_sql.tasks import Tasks, async_current_job, current_job
from pgq_sql.testing import drain
from support.client.drivers import DRIVERS
from support.postgres.servers import install

STORABLE, LACKING = {"a": ["§"]}, {"a": ["\N{GRINNING FACE}"]}
IN_LAB = [pytest.param(name, marks=pytest.mark.lab) for name in ("EUC_JP", "EUC_TW")]
only_latin1 = pytest.mark.parametrize("dsn", ["LATIN1"], indirect=True)


@pytest.fixture(scope="module", params=["LATIN1", *IN_LAB])
def dsn(server, request):
    name = f"pgq_test_{secrets.token_hex(6)}"
    with server.admin() as admin:
        admin.execute(
            f"create database {name} owner {server.owner}"
            f" template template0 encoding '{request.param}' locale 'C'"
        )
        try:
            if request.param == "EUC_TW":  # Python has no codec for it
                admin.execute(f"alter database {name} set client_encoding = 'UTF8'")
            install(dsn := server.dsn(name, server.owner))
            yield dsn
        finally:
            admin.execute(f"drop database {name} with (force)")


@pytest.fixture
def client(dsn, monkeypatch):
    monkeypatch.setenv("PGQ_DSN", dsn)
    with Client(dsn) as opened:
        opened.create_queue("q", keep_done=timedelta(hours=1), max_attempts=1)
        yield opened


def results(client, ids):
    return [client.wait(one, 0) for one in ids]


async def ack_in_transaction(job, fits):
    if isinstance(job, RunningJob):
        with job.transaction() as conn:
            job.ack(conn=conn, result=STORABLE if fits else LACKING)
    else:
        async with job.transaction() as conn:
            await job.ack(conn=conn, result=STORABLE if fits else LACKING)


def test_each_mode(mode, client, caplog):
    ids = [mode.enqueue(client, ack_in_transaction, fits) for fits in (True, False)]
    mode.run(client)

    assert results(client, ids) == [STORABLE, None]
    assert "result dropped: database encoding" in caplog.text


def return_or_raise(_job, action):
    if action == "raise":
        raise ValueError("\N{GRINNING FACE}")
    return STORABLE if action == "fit" else LACKING


def test_unstorable_text_repeats_no_job_and_blocks_no_other(mode, client):
    ids = [mode.enqueue(client, return_or_raise, one) for one in ("fit", "lack", "raise") * 3]
    mode.run(client, concurrency=1 if mode.in_child else 9)

    jobs = list(map(client.get_job, ids))
    expected = [("done", 1, STORABLE), ("done", 1, None), ("dead", 1, None)]
    assert [(job.state, job.attempt, job.result) for job in jobs] == expected * 3
    assert all(job.last_error.startswith("ValueError: \\U0001f600") for job in jobs[2::3])


@pytest.mark.parametrize("driver", DRIVERS)
def test_each_driver(client, dsn, driver):
    tasks = Tasks(client)

    @tasks.task(queue="q")
    def export(fits: bool) -> dict | None:
        with DRIVERS[driver](dsn) as app:
            job = async_current_job() if isinstance(app.client, AsyncClient) else current_job()
            app.wait(job.ack(conn=app.conn, result=STORABLE if fits else LACKING))
            app.commit()

    ids = [export.enqueue(fits).job_id for fits in (True, False)]
    drain(client, tasks, reraise=True)

    assert results(client, ids) == [STORABLE, None]


def test_a_batch(client):
    def handle(batch):
        with batch.transaction() as conn:
            for job in batch:
                job.ack(conn=conn, result=STORABLE if job.payload else LACKING)

    ids = [client.enqueue("q", fits).job_id for fits in (True, False)]
    drain(client, {"q": BatchConsumer(handle, size=2)}, reraise=True)

    assert results(client, ids) == [STORABLE, None]


@only_latin1
def test_a_drain_in_the_transaction_of_a_test(client, dsn, caplog):
    with psycopg.connect(dsn) as conn:
        client.enqueue("q", conn=conn)
        assert drain(client, {"q": lambda _: LACKING}, conn=conn).acked == 1

    assert "LATIN1 lacks one of its characters" in caplog.text


@only_latin1
def test_a_celery_handle_reports_the_drop(client):
    tasks = Tasks(client)

    @App(tasks).task(queue="q")
    def export():
        return LACKING

    handle = export.delay()
    assert drain(client, tasks).acked == 1

    with pytest.raises(EncodeError, match="LATIN1"):
        handle.get(0)
