"""One client in several processes or event loops."""

import asyncio
import os
import signal
from contextlib import ExitStack

import psycopg
import pytest
from psycopg_pool import ConnectionPool

from pgq_sql import AsyncClient, Client, Worker
from support.client.clients import live_jobs
from support.client.forks import exit_code, fork, needs_fork
from support.postgres.servers import wait_until
from support.worker.workers import listening


def backend(client):
    with client._database.borrow() as conn:
        return conn.execute("select pg_backend_pid()").fetchone()


def test_successive_event_loops(client, database, conn):
    shared = AsyncClient(database)

    async def burst():
        await asyncio.gather(*(shared.enqueue("q") for _ in range(20)))

    asyncio.run(burst())
    asyncio.run(burst())
    if hasattr(os, "fork"):
        assert exit_code(lambda: asyncio.run(shared.check())) == 0
    asyncio.run(shared.close())
    assert live_jobs(conn) == 40


@needs_fork
@pytest.mark.parametrize("pooled", [False, True])
def test_child_has_its_own_sessions(database, pooled):
    def child():
        assert backend(client) != before

    with ExitStack() as stack:
        source = ConnectionPool(database, min_size=1, open=False)
        client = stack.enter_context(Client(stack.enter_context(source) if pooled else database))
        before = backend(client)
        assert exit_code(child) == exit_code(client.close) == 0
        assert backend(client) == before


@needs_fork
def test_pool_that_is_opened_in_the_child(database):
    pool = ConnectionPool(database, min_size=1, open=False)
    client = Client(pool)

    def child():
        with pool:
            client.check()
            assert pool.get_stats()["requests_num"] == 1

    assert exit_code(child) == 0


@needs_fork
def test_child_cannot_use_the_open_transaction(client):
    def handler(job):
        def child():
            with pytest.raises(psycopg.OperationalError):
                conn.execute("rollback")
            conn.close()

        with job.transaction() as conn:
            assert exit_code(child) == 0

    client.enqueue("q")
    assert Worker(client, {"q": handler}).run(until_idle=True).acked == 1


@needs_fork
def test_child_opens_the_transaction_while_locks_are_held(client, conn):
    def handler(job):
        def child():
            with job.transaction() as own:
                own.execute("create table effect ()")

        call_timeout = job._context.call_timeout
        with call_timeout._lock, call_timeout.watchdog._lock:
            codes.append(exit_code(child))

    codes = []
    client.enqueue("q")
    Worker(client, {"q": handler}).run(until_idle=True)
    assert codes == [0]
    assert conn.execute("table effect").fetchall() == []


@needs_fork
@pytest.mark.parametrize("pooled", [False, True])
def test_sessions_end_when_the_parent_is_killed(client, database, server, conn, pooled):
    reader, writer = os.pipe()

    def handler(job):
        with job.transaction() as own:
            wait_until(lambda: listening(own))
            fork(lambda: os.read(reader, 1))
            os.kill(os.getpid(), signal.SIGKILL)

    def parent():
        os.close(writer)
        pool = ConnectionPool(database, min_size=2, open=False)
        if pooled:
            pool.open(wait=True)
        Worker(Client(pool if pooled else database), {"q": handler}).run()

    client.enqueue("q")
    client.close()
    try:
        assert exit_code(parent) == -signal.SIGKILL
        wait_until(lambda: len(server.sessions(conn.info.dbname)) == 1)
    finally:
        os.close(reader)
        os.close(writer)
