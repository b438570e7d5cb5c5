"""The async API under an event loop that cannot watch sockets, like the default one of Windows."""

import asyncio
import threading
from datetime import timedelta

import psycopg
import pytest
from psycopg_pool import AsyncConnectionPool

from pgq_sql import AsyncClient, InvalidState, QueueNotFound
from pgq_sql._db import _proactor
from pgq_sql.tasks import Tasks
from pgq_sql.testing import async_drain
from support.postgres.servers import wait_until

SLEEPING = """
select count(*) from pg_stat_activity where datname = current_database() and wait_event = 'PgSleep'
"""


class Loop(asyncio.SelectorEventLoop):
    add_reader = asyncio.AbstractEventLoop.add_reader
    add_writer = asyncio.AbstractEventLoop.add_writer


def run(coroutine):
    with asyncio.Runner(loop_factory=Loop) as runner:
        return runner.run(coroutine)


@pytest.fixture(autouse=True)
def _stop_the_thread():
    """Other tests check that no thread is left."""
    yield
    while _proactor._loops:
        _, loop = _proactor._loops.popitem()
        loop.call_soon_threadsafe(loop.stop)
        wait_until(lambda: all(one.name != "pgq-sockets" for one in threading.enumerate()))
        loop.close()


@pytest.fixture
def shared(client, database):
    shared = AsyncClient(database)
    yield shared
    asyncio.run(shared.close())


def test_psycopg_alone_fails(database):
    with pytest.raises(NotImplementedError):
        run(psycopg.AsyncConnection.connect(database))


def test_results_and_errors_arrive_under_either_loop(shared, client):
    async def scenario():
        await asyncio.gather(*(shared.enqueue("q", number) for number in range(10)))
        with pytest.raises(QueueNotFound):
            await shared.enqueue("missing")

    for runner in (run, asyncio.run, run):
        runner(scenario())
    assert sorted(job.payload for job in client.list_jobs(queue="q")) == sorted([*range(10)] * 3)


def test_an_unreachable_server():
    with pytest.raises(psycopg.OperationalError):
        run(AsyncClient("host=/nowhere").enqueue("q"))


def test_a_task_with_a_transaction(shared):
    tasks = Tasks(shared)

    @tasks.task(queue="q", keep_done=timedelta(hours=1), transactional=True)
    async def double(conn, number: int) -> int:
        (doubled,) = await (await conn.execute("select 2 * %s", [number])).fetchone()
        return doubled

    async def scenario():
        await double.async_enqueue(21)
        return await tasks.async_worker().run(until_idle=True)

    assert run(scenario()).acked == 1


def test_cancelling_a_call_cancels_its_statement(shared, conn):
    async def sleep():
        async with shared._database.borrow() as own:
            await own.execute("select pg_sleep(600)")

    async def scenario():
        task = asyncio.create_task(sleep())
        await asyncio.to_thread(wait_until, lambda: conn.execute(SLEEPING).fetchone() == (1,))
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        assert conn.execute(SLEEPING).fetchone() == (0,)
        await shared.enqueue("q")

    run(scenario())


def test_a_result_that_a_cancellation_overtakes_is_dropped():
    dropped, returning = [], threading.Event()

    async def connect():
        returning.set()
        return "connection"

    async def scenario():
        task = asyncio.create_task(_proactor._in_selector_loop(connect(), dropped.append))
        await asyncio.sleep(0)
        returning.wait(20)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task

    run(scenario())
    assert dropped == ["connection"]


def test_drain_in_the_transaction_of_a_test(shared, client, connect):
    async def handler(job):
        async with job.transaction() as own:
            await own.execute("select pg_sleep(0.01)")

    conn = connect(autocommit=False)
    client.enqueue("q", conn=conn)
    assert run(async_drain(shared, {"q": handler}, conn=conn, reraise=True)).acked == 1


@pytest.mark.parametrize("kind", [psycopg.AsyncConnection, psycopg.AsyncConnection[dict]])
def test_a_pool_is_rejected_with_the_remedy(database, kind):
    async def scenario():
        await AsyncClient(AsyncConnectionPool(database, connection_class=kind, open=False)).enqueue(
            "q"
        )

    with pytest.raises(InvalidState, match="default event loop of Windows") as raised:
        run(scenario())
    assert "--loop asyncio:SelectorEventLoop" in raised.value.hint
