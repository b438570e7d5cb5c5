"""Workers manage the connections of Django's ORM."""

import asyncio
import os
import subprocess
import sys

import pytest
from asgiref.sync import async_to_sync, sync_to_async
from django.db import connection, transaction

from pgq_sql import AsyncClient, AsyncWorker, Worker
from pgq_sql.tasks import Tasks
from pgq_sql.testing import async_drain, drain
from pgq_sql.worker._runtime import _django
from support.client.drivers import django_on
from support.postgres.servers import wait_until
from support.worker.proxied_worker import Work, both, running_worker
from support.worker.resources import WAIT_TIMEOUT
from support.worker.workers import PROGRAM_TIMEOUT

PROGRAM = """
import asyncio
from asgiref.sync import sync_to_async
from django.conf import settings
from django.db import connection
from pgq_sql import *

settings.configure(DATABASES=dict(default={settings}))

def query(job):
    connection.cursor().execute(job.payload)

async def async_query(job):
    await sync_to_async(query)(job)

if __name__ == "__main__":
    print({run}.acked)
"""


@pytest.fixture
def orm(database):
    with django_on(database) as orm:
        orm.settings_dict["CONN_MAX_AGE"] = None
        yield orm


def current_connection():
    connection.cursor().execute("select")
    return connection.connection


@pytest.mark.parametrize("option", ["concurrency=1", "processes=1"])
@pytest.mark.parametrize(
    "run",
    [
        "Worker(Client(), dict(q=query), {}).run(until_idle=True)",
        "asyncio.run(AsyncWorker(AsyncClient(), dict(q=async_query), {}).run(until_idle=True))",
    ],
    ids=["sync", "async"],
)
def test_a_broken_connection_fails_one_job(client, database, orm, tmp_path, run, option):
    for query in ("select pg_terminate_backend(pg_backend_pid())", "select", "select"):
        client.enqueue("q", query, max_attempts=1)
    path = tmp_path / "program.py"
    path.write_text(PROGRAM.format(settings=orm.settings_dict, run=run.format(option)))
    env = {**os.environ, "PGQ_DSN": database}
    assert (
        subprocess.check_output([sys.executable, path], env=env, timeout=PROGRAM_TIMEOUT) == b"2\n"
    )


@pytest.mark.parametrize(("max_age", "count"), [(0, 2), (None, 1)])
def test_conn_max_age(client, orm, max_age, count):
    orm.settings_dict["CONN_MAX_AGE"] = max_age
    client.enqueue_many("q", [1, 2])
    used = set()
    handlers = {"q": lambda _: used.add(current_connection())}
    Worker(client, handlers, concurrency=1).run(until_idle=True)
    assert [one.closed for one in used] == [True] * count


def test_coroutines_share_no_connection(client, database, orm):
    client.enqueue_many("q", [1, 2])
    used, both = set(), asyncio.Barrier(2)

    async def handle(job):
        used.add(await sync_to_async(current_connection)())
        await both.wait()

    async def run():
        async with AsyncClient(database) as other:
            await AsyncWorker(other, {"q": handle}, concurrency=2).run(until_idle=True)

    asyncio.run(run())
    assert [one.closed for one in used] == [True, True]


@both
def test_the_error_is_that_of_the_handler(client, database, orm, kind):
    class OddError(Exception):
        __bool__ = None

    def fail(_):
        raise OddError

    client.enqueue("q", max_attempts=1)
    with running_worker(kind, database, Work(act=fail)):
        wait_until(lambda: client.get_job(1).state == "dead", WAIT_TIMEOUT)
    headline, frames = client.get_job(1).last_error.split("\n", 1)
    assert headline.endswith("OddError")
    assert "pgq_sql/worker" not in frames


def test_a_failure_to_close_does_not_fail_the_job(client, orm, monkeypatch, caplog):
    monkeypatch.setattr(type(orm), "close_if_unusable_or_obsolete", lambda _: 1 / 0)
    client.enqueue("q")
    assert Worker(client, {"q": lambda _: connection.alias}).run(until_idle=True).acked == 1
    assert "could not close Django's connections: division by zero" in caplog.messages


def test_drain_leaves_the_transaction_open(client, database, orm):
    used = []

    def handle(job):
        used.append(current_connection())

    async def run():
        handlers = {"q": sync_to_async(handle)}
        async with AsyncClient(database) as other:
            await async_drain(other, handlers, limit=1)

    client.enqueue_many("q", [1, 2])
    with transaction.atomic():
        drain(client, {"q": handle}, limit=1)
        async_to_sync(run)()
        assert used == [current_connection()] * 2


def test_tasks_of_the_other_kind_close_their_connections(client, orm):
    tasks, used = Tasks(client), set()

    @tasks.task(queue="q")
    def blocking():
        used.add(current_connection())

    @tasks.task(queue="q")
    async def awaiting():
        used.add(await sync_to_async(current_connection)())

    blocking.enqueue()
    asyncio.run(tasks.async_worker().run(until_idle=True))
    awaiting.enqueue()
    tasks.worker().run(until_idle=True)
    assert [one.closed for one in used] == [True, True]


@pytest.mark.usefixtures("orm")
def test_a_call_in_a_closed_loop_starts_no_work_when_it_is_collected(monkeypatch):
    """Work submitted from the garbage collector can deadlock an executor."""
    submitted = []
    monkeypatch.setattr("asgiref.sync.sync_to_async", submitted.append)
    call = _django.call_async(asyncio.sleep, 0)

    async def start():
        call.send(None)

    asyncio.run(start())
    call.close()
    assert submitted == []
