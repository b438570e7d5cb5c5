"""A worker connects in the way that its client or pool does."""

import asyncio
import logging
import os
import threading
from contextlib import ExitStack, asynccontextmanager

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict, make_conninfo
from psycopg.rows import dict_row
from psycopg_pool import AsyncConnectionPool, ConnectionPool

from pgq_sql import AsyncClient, AsyncWorker, Client, Worker
from pgq_sql._db._conninfo import options_for_dsn
from pgq_sql.client._internal import database_of
from pgq_sql.testing import async_drain
from pgq_sql.worker._runtime._outage import MAX_CAUSES, Outage
from support.postgres.servers import wait_until
from support.worker.workers import WAIT_TIMEOUT, Record, kill, listening, messages, running

pytestmark = pytest.mark.fresh

RENAME = "select set_config('application_name', current_setting('application_name') || '!', false)"


def names(conn):
    query = (
        "select application_name from pg_stat_activity"
        " where datname = current_database() and application_name like 'pgq_sql %'"
    )
    return {name for (name,) in conn.execute(query)}


async def nothing(_job):
    pass


@asynccontextmanager
async def running_async(worker):
    task = asyncio.create_task(worker.run())
    try:
        yield
    finally:
        worker.stop(now=True)
        await asyncio.wait_for(task, WAIT_TIMEOUT)


@pytest.mark.parametrize("direct", [False, True])
@pytest.mark.parametrize("kind", ["sync", "async"])
def test_pool_settings_apply_to_every_connection(client, database, conn, kind, direct):
    tokens, record = ["first"], Record()
    options = {"listener_dsn": database if direct else None}

    def kwargs():
        return {"token": tokens[-1], "row_factory": dict_row, "prepare_threshold": 0}

    def with_token(base):
        def connect(dsn, token, **rest):
            return base.connect(dsn, application_name=f"pgq_sql {token}", **rest)

        return type("WithToken", (base,), {"connect": staticmethod(connect)})

    def rotate():
        wait_until(lambda: listening(conn) and names(conn) == {"pgq_sql first!"})
        tokens.append("second")
        kill(conn)
        wait_until(lambda: names(conn) == {"pgq_sql second!"} and listening(conn))
        client.enqueue("q")
        record.wait(1)

    def configure(new):
        new.execute(RENAME)
        new.commit()

    async def main():
        loop = asyncio.get_running_loop()

        async def fetch():
            assert asyncio.get_running_loop() is loop
            return kwargs()

        async def configure(new):
            await new.execute(RENAME)
            await new.commit()

        async def handler(job):
            record(job)

        cls = with_token(psycopg.AsyncConnection)
        pool = AsyncConnectionPool(
            lambda: database, kwargs=fetch, configure=configure, connection_class=cls, open=False
        )
        async with running_async(AsyncWorker(AsyncClient(pool), {"q": handler}, **options)):
            await asyncio.to_thread(rotate)

    if kind == "async":
        asyncio.run(main())
    else:
        cls = with_token(psycopg.Connection)
        pool = ConnectionPool(
            lambda: database, kwargs=kwargs, configure=configure, connection_class=cls, open=False
        )
        with running(Worker(Client(pool), {"q": record}, **options)):
            rotate()
    assert len(record.jobs) == 1


@pytest.mark.parametrize(
    ("dsn", "expected"),
    [
        ("host=direct", {"user": "app", "password": "new", "region": 1}),
        ("host=direct user=app password=own", {"region": 1}),
        ("host=direct user=other", None),
    ],
)
def test_options_for_listener_dsn(dsn, expected):
    options = {"port": 6432, "password": "new", "region": 1}
    assert options_for_dsn(dsn, "host=pooler user=app password=old", options) == expected


@pytest.mark.parametrize("callback", [False, True])
def test_renewals_have_a_connection_while_the_loop_is_blocked(client, database, callback):
    async def handler(_job):
        with worker._own_client._database.borrow():  # as the dispatcher does during a slow call
            assert worker._own_client.check()

    client.enqueue("q")
    pool = AsyncConnectionPool(
        kwargs=conninfo_to_dict(database), configure=nothing if callback else None, open=False
    )
    worker = AsyncWorker(AsyncClient(pool), {"q": handler}, listen=False)
    report = asyncio.run(worker.run(until_idle=True))
    assert (report.acked, report.retried) == (1, 0)


def test_credentials_that_fail_and_then_hang(caplog):
    async def main():
        errors, hanging, cancelled = [KeyError("token")], asyncio.Event(), asyncio.Event()

        async def fetch():
            if errors:
                raise errors.pop()
            hanging.set()
            try:
                await asyncio.Future()
            finally:
                cancelled.set()

        client = AsyncClient(AsyncConnectionPool(fetch, open=False))
        async with asyncio.timeout(WAIT_TIMEOUT):
            async with running_async(AsyncWorker(client, {"q": nothing}, listen=False)):
                await hanging.wait()
            await cancelled.wait()

    asyncio.run(main())
    (warning,) = messages(caplog.records, logging.WARNING)
    assert warning.endswith("cannot connect with the pool's settings: KeyError: 'token'")


def test_async_drain_with_callbacks(client, database):
    client.enqueue("q")
    pool = AsyncConnectionPool(lambda: database, configure=nothing, open=False)
    assert asyncio.run(async_drain(AsyncClient(pool), {"q": nothing})).acked == 1


@pytest.mark.parametrize("given", [None, "pgq_sql mine"])
def test_application_name(client, database, conn, given, monkeypatch):
    monkeypatch.delenv("PGAPPNAME", raising=False)
    done = threading.Event()

    def handler(job):
        with job.transaction():
            done.set()

    client.enqueue("q")
    client.close()
    own = Client(make_conninfo(database, application_name=given))
    with running(Worker(own, {"q": handler}, worker="x" * 60 + ":1")):
        wait_until(lambda: done.is_set() and listening(conn))
        assert names(conn) == {given or f"pgq_sql {'x' * 53}:1"}
        unlabelled = (
            "select from pg_stat_activity"
            " where datname = current_database() and application_name = 'pgq_sql'"
        )
        wait_until(lambda: not conn.execute(unlabelled).rowcount)


def test_sockets_are_not_duplicated_as_files(client, monkeypatch):
    client.enqueue("q")
    with monkeypatch.context() as patch:
        patch.delattr(os, "dup")  # it rejects sockets on Windows
        assert Worker(client, {"q": Record()}).run(until_idle=True).acked == 1


def test_outage_logs_each_cause_once(caplog):
    outage = Outage(logging.getLogger("pgq_sql.worker"))
    for text in ["closed", "refused"] * 5:
        outage.failed("worker", OSError(text))
    assert outage.cause == "the database is unavailable: OSError: refused"
    assert messages(caplog.records, logging.WARNING) == [
        "database unavailable, retrying: OSError: closed",
        "database still unavailable: OSError: refused",
    ]
    for request in range(50):
        outage.failed("worker", OSError(request))
    assert len(messages(caplog.records, logging.WARNING)) == MAX_CAUSES
    outage.recovered("worker")
    assert outage.cause is None


def test_calls_return_to_the_first_session_after_an_overlap(client):
    database = database_of(client)
    pool = database.through(database.connector).source
    with ExitStack() as outer:
        outer.callback(pool.close)
        with ExitStack() as overlap, pool.connection() as first:
            assert overlap.enter_context(pool.connection()) is not first
        with pool.connection() as conn:
            assert conn is first
