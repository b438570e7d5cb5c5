"""The kinds and options of psycopg_pool's pools, also after a fork and with stale sessions."""

import asyncio
import os
import subprocess
import sys
from contextlib import ExitStack

import psycopg
import psycopg_pool
import pytest
from psycopg.rows import dict_row
from psycopg_pool import ConnectionPool, NullConnectionPool

from pgq_sql import AsyncClient, AsyncWorker, Client, Worker
from support.client.forks import exit_code, needs_fork
from support.fixtures import dbname_of
from support.postgres.sql import scalar
from support.worker.workers import PROGRAM_TIMEOUT

pytestmark = pytest.mark.skipif(psycopg_pool.__version__ < "3.3", reason="needs psycopg_pool 3.3")

SETTINGS = {
    "null": ("NullConnectionPool", {}),
    "limited null": ("NullConnectionPool", {"max_size": 1}),
    "close_returns": ("ConnectionPool", {"min_size": 2, "close_returns": True}),
    "on demand": ("ConnectionPool", {"min_size": 0, "max_size": 1, "max_waiting": 5}),
    "kwargs": ("ConnectionPool", {"kwargs": lambda: {"autocommit": True, "row_factory": dict_row}}),
}
every_pool = pytest.mark.parametrize("setting", SETTINGS)


def create(setting, database, prefix=""):
    name, options = SETTINGS[setting]
    kind = getattr(psycopg_pool, prefix + name)
    return kind(database, open=False, check=kind.check_connection, **options)


def backend(client):
    ((pid,),) = client._database.query("select pg_backend_pid()")
    return pid


def handle(job):
    job.step("one", lambda: 1)
    with job.transaction() as conn:
        conn.execute("select 1")


async def async_handle(job):
    await job.step("one", lambda: asyncio.sleep(0, 1))
    async with job.transaction() as conn:
        await conn.execute("select 1")


@needs_fork
@every_pool
def test_a_worker_before_and_after_a_fork(client, database, setting):
    def work():
        pooled.enqueue("q")
        assert Worker(pooled, {"q": handle}).run(until_idle=True).acked == 1

    with create(setting, database) as pool:
        pooled = Client(pool)
        work()
        assert exit_code(work) == 0
        pool.drain()
        pool.resize(pool.min_size, 5)
        work()


@needs_fork
@every_pool
def test_an_async_worker_before_and_after_a_fork(client, database, setting):
    async def work():
        await pooled.enqueue("q")
        assert (await AsyncWorker(pooled, {"q": async_handle}).run(until_idle=True)).acked == 1

    with asyncio.Runner() as runner:
        pool = create(setting, database, "Async")
        pooled = AsyncClient(pool)
        runner.run(pool.open())
        try:
            runner.run(work())
            assert exit_code(lambda: asyncio.run(work())) == 0
            runner.run(work())
        finally:
            runner.run(pool.close())


def set_read_only(server, database, value):
    name = dbname_of(database)
    server.execute(f"alter database {name} set default_transaction_read_only = {value}")


@pytest.mark.parametrize("setting", ["close_returns", "kwargs"])
@pytest.mark.fresh
def test_stale_sessions_are_replaced(server, client, database, setting):
    set_read_only(server, database, "on")
    with create(setting, database) as pool:
        pool.wait()
        set_read_only(server, database, "off")
        assert Client(pool).enqueue("q").outcome == "inserted"


@pytest.mark.parametrize("setting", ["close_returns", "kwargs"])
@pytest.mark.fresh
def test_stale_async_sessions_are_replaced(server, client, database, setting):
    async def main():
        async with create(setting, database, "Async") as pool:
            await pool.wait()
            set_read_only(server, database, "off")
            assert (await AsyncClient(pool).enqueue("q")).outcome == "inserted"

    set_read_only(server, database, "on")
    asyncio.run(main())


@needs_fork
def test_a_child_of_a_null_pool_has_no_limit_and_keeps_no_connection(database):
    def child():
        with ExitStack() as stack:
            borrowed = [stack.enter_context(client._database.borrow()) for _ in range(10)]
        assert all(conn.closed for conn in borrowed)

    with NullConnectionPool(database, open=False) as pool:
        client = Client(pool)
        assert exit_code(child) == 0


@needs_fork
def test_a_child_runs_check_and_reset(database):
    rejected = set()

    def check(conn):
        if conn.info.backend_pid in rejected or "all" in rejected:
            raise RuntimeError("unusable")

    def reset(conn):
        conn.execute("reset all")
        conn.commit()

    def child():
        with client._database.borrow() as conn:
            conn.execute("set search_path = changed")
        with client._database.borrow() as again:
            assert again is conn
            assert scalar(conn, "show search_path") != "changed"
        rejected.add(backend(client))
        assert backend(client) not in rejected
        rejected.add("all")
        with pytest.raises(psycopg.OperationalError, match="check callback failed"):
            backend(client)

    with ConnectionPool(database, min_size=1, open=False, check=check, reset=reset) as pool:
        client = Client(pool)
        assert exit_code(child) == 0


@needs_fork
@pytest.mark.parametrize("options", [{"max_lifetime": 0}, {"reset": lambda _: 1 / 0}])
def test_a_child_replaces_a_connection_that_expires_or_cannot_be_reset(database, options):
    def child():
        assert backend(client) != backend(client)

    with ConnectionPool(database, min_size=0, max_size=1, open=False, **options) as pool:
        client = Client(pool)
        assert exit_code(child) == 0


APPLICATION = """\
import os, psycopg_pool
from pgq_sql import AsyncClient, Client

client = Client(psycopg_pool.NullConnectionPool(lambda: os.environ["DSN"], open=False))
async_client = AsyncClient(psycopg_pool.AsyncNullConnectionPool(os.environ["DSN"], open=False))

def handle(job):
    with job.transaction():
        pass

async def async_handle(job):
    async with job.transaction():
        pass

HANDLERS, async_HANDLERS = {"q": handle}, {"q": async_handle}
"""


@pytest.mark.parametrize("prefix", ["", "async_"])
def test_child_processes_with_a_null_pool(client, database, tmp_path, prefix):
    (tmp_path / "app.py").write_text(APPLICATION)
    client.enqueue("q")
    command = [sys.executable, "-m", "pgq_sql", "worker", f"app:{prefix}HANDLERS", "--until-idle"]
    command += ["--client", f"app:{prefix}client", "--processes", "1"]
    env = os.environ | {"DSN": database}
    assert b"acked 1" in subprocess.check_output(
        command, cwd=tmp_path, env=env, timeout=PROGRAM_TIMEOUT
    )
