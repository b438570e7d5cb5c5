"""`AsyncClient`: methods, transactions, pools and invalid use."""

import asyncio
import inspect
from contextlib import asynccontextmanager
from datetime import timedelta

import psycopg
import psycopg_pool
import pytest
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

from pgq_sql import AsyncClient, Client, Closed, Enqueued, InvalidArgument, LeaseLost
from support.client.clients import live_jobs, run
from support.install.install_methods import NEWEST
from support.postgres.servers import wait_until
from support.postgres.sql import scalar

pytestmark = pytest.mark.core


def methods(kind):
    return {
        name: method
        for name, method in inspect.getmembers(kind, inspect.isfunction)
        if not name.startswith("_")
    }


def test_both_clients_have_the_same_methods():
    async_methods, sync_methods = methods(AsyncClient), methods(Client)
    assert async_methods.keys() == sync_methods.keys()
    for name, method in async_methods.items():
        assert inspect.iscoroutinefunction(method) or inspect.isasyncgenfunction(method), name
        names = [
            list(inspect.signature(one).parameters.values()) for one in (method, sync_methods[name])
        ]
        one, other = ([(p.name, p.kind, p.default) for p in found] for found in names)
        assert one == other, name
        assert inspect.getdoc(method) == inspect.getdoc(sync_methods[name]), name


def test_job_lifecycle(database, conn):
    async def scenario(client):
        assert await client.check() == NEWEST
        enqueued = await client.enqueue("q", {"a": None}, delay=timedelta(0), headers={"h": 1})
        assert enqueued == Enqueued(1, "inserted")
        assert len(await client.enqueue_many("q", [1, None, "x"])) == 3
        first, *others = await client.claim("q", "w", 10)
        assert (first.payload, first.headers, first.attempt) == ({"a": None}, {"h": 1}, 1)
        beat = await client.heartbeat(first.job_id, first.token, progress={"done": 1})
        assert beat.outcome == "extended"
        stored = await client.get_job(first.job_id)
        assert stored is not None
        assert (stored.state, stored.progress) == ("running", {"done": 1})
        assert await client.retry(others[0].job_id, others[0].token, "boom") == "retried"
        assert await client.dead_letter(others[1].job_id, others[1].token, "boom") == "dead"
        outcomes = await client.ack_many(
            [first.job_id, others[2].job_id], [first.token, others[2].token + 1]
        )
        assert [one.outcome for one in outcomes] == ["acked", "lost"]
        assert len(await client.redrive([others[1].job_id])) == 1
        assert (await client.queue_stats("q")).running == 1
        assert {one.task for one in await client.sweep()} >= {"recovered", "expired"}

    run(database, scenario)
    assert live_jobs(conn) == 3


def test_concurrent_calls_respect_the_connection_limit(database, conn):
    async def scenario(client):
        enqueued = await asyncio.gather(*(client.enqueue("q", number) for number in range(50)))
        assert len({one.job_id for one in enqueued}) == 50
        backends = (
            "select count(*) from pg_stat_activity"
            " where application_name = 'pgq_sql' and datname = current_database()"
        )
        assert 1 <= scalar(conn, backends) <= 8

    run(database, scenario)
    assert live_jobs(conn) == 50


def test_cancelled_call_does_not_affect_the_next(database, conn):
    def blocks_a_session():
        return scalar(
            conn,
            "select exists (select from pg_locks"
            " where not granted and pg_backend_pid() = any(pg_blocking_pids(pid)))",
        )

    async def scenario(client):
        job = await client.enqueue("q")
        with conn.transaction():
            conn.execute("select from pgq_sql.job for update")
            call = asyncio.create_task(client.cancel(job.job_id))
            # psycopg can interrupt the statement only after it has reached the server.
            await asyncio.to_thread(wait_until, blocks_a_session)
            call.cancel()
            with pytest.raises(asyncio.CancelledError):
                await call
        assert await client.cancel(job.job_id) == "cancelled"

    run(database, scenario)


class TestTransactions:
    """`conn=` runs the call in the caller's transaction and does not end it."""

    @pytest.mark.parametrize("commits", [True, False])
    @pytest.mark.parametrize("cursor", [True, False])
    def test_psycopg(self, database, conn, commits, cursor):
        async def scenario(client):
            async with await psycopg.AsyncConnection.connect(database) as app_conn:
                await client.enqueue("q", conn=app_conn.cursor() if cursor else app_conn)
                assert live_jobs(conn) == 0
                await (app_conn.commit() if commits else app_conn.rollback())

        run(database, scenario)
        assert live_jobs(conn) == int(commits)

    @pytest.mark.parametrize("commits", [True, False])
    @pytest.mark.parametrize("session", [True, False])
    def test_sqlalchemy(self, database, conn, commits, session):
        async def use(client, app_conn):
            await client.enqueue("q", conn=app_conn)
            assert live_jobs(conn) == 0
            await (app_conn.commit() if commits else app_conn.rollback())

        async def scenario(client):
            async with open_engine(database) as engine:
                opened = AsyncSession(engine) if session else engine.connect()
                async with opened as app_conn:
                    await use(client, app_conn)

        run(database, scenario)
        assert live_jobs(conn) == int(commits)

    def test_require_lease(self, database):
        async def scenario(client):
            await client.enqueue("q")
            (job,) = await client.claim("q", "w")
            async with await psycopg.AsyncConnection.connect(database) as app_conn:
                await client.require_lease(job.job_id, job.token, conn=app_conn)
                assert await client.ack(job.job_id, job.token, conn=app_conn) == "acked"
                await app_conn.rollback()
                with pytest.raises(LeaseLost):
                    await client.require_lease(job.job_id, job.token + 1, conn=app_conn)

        run(database, scenario)


@asynccontextmanager
async def open_engine(database):
    engine = create_async_engine(database.replace("postgresql://", "postgresql+psycopg://"))
    try:
        yield engine
    finally:
        await engine.dispose()


def test_pool_stays_open(database, conn):
    async def main():
        async with psycopg_pool.AsyncConnectionPool(database, min_size=1, open=False) as pool:
            client = AsyncClient(pool)
            await client.create_queue("q")
            await client.enqueue("q")
            await client.close()
            async with pool.connection() as app_conn:  # still open
                await app_conn.execute("select 1")

    asyncio.run(main())
    assert live_jobs(conn) == 1


class TestInvalidUse:
    def test_sync_and_async_connections_are_not_interchangeable(self, database, conn):
        async def scenario(client):
            with pytest.raises(TypeError, match="AsyncConnection"):
                await client.enqueue("q", conn=conn)
            async with await psycopg.AsyncConnection.connect(database) as app_conn:
                with Client(database) as blocking, pytest.raises(TypeError, match="a psycopg Conn"):
                    blocking.enqueue("q", conn=app_conn)
            async with open_engine(database) as engine, engine.connect() as app_conn:
                with (
                    Client(database) as blocking,
                    pytest.raises(TypeError, match="SQLAlchemy Conn"),
                ):
                    blocking.enqueue("q", conn=app_conn)

        run(database, scenario)
        assert live_jobs(conn) == 0

    def test_sync_and_async_pools_are_not_interchangeable(self, database):
        wrong = psycopg_pool.ConnectionPool(database, open=False)
        with pytest.raises(TypeError, match="AsyncConnectionPool"):
            AsyncClient(wrong)
        other = psycopg_pool.AsyncConnectionPool(database, open=False)
        with pytest.raises(TypeError, match=r"or psycopg_pool\.ConnectionPool"):
            Client(other)

    def test_a_closed_client(self, database):
        async def scenario(client):
            await client.close()
            with pytest.raises(Closed):
                await client.enqueue("q")

        run(database, scenario)

    def test_a_bad_argument(self, database):
        async def scenario(client):
            with pytest.raises(InvalidArgument):
                await client.enqueue("q", delay=timedelta(seconds=-1))

        run(database, scenario)


def test_terminated_idle_connection_is_replaced(database, conn, server):
    async def scenario(client):
        with psycopg.connect(server.dsn(conn.info.dbname), autocommit=True) as admin:
            admin.execute(
                "select pg_terminate_backend(pid) from pg_stat_activity"
                " where application_name = 'pgq_sql' and datname = current_database()"
            )
            sessions = (
                "select count(*) from pg_stat_activity"
                " where application_name = 'pgq_sql' and datname = current_database()"
            )
            wait_until(lambda: scalar(admin, sessions) == 0, message="the end of the session")
        await client.enqueue("q")

    run(database, scenario)
