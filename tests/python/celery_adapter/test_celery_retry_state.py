"""The Celery adapter saves a retry whatever the middleware holds and the connection has set."""

import asyncio
import importlib
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import timedelta

import pytest
from psycopg.conninfo import make_conninfo
from psycopg_pool import ConnectionPool

from pgq_sql import AsyncClient, Client, Snooze
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks


@pytest.fixture(autouse=True)
def own_app(monkeypatch):
    monkeypatch.setattr("pgq_sql.celery._current._tasks", None)
    monkeypatch.setattr("pgq_sql.celery._current._shared", {})


@pytest.fixture
def pooled(client, database, monkeypatch):
    monkeypatch.setenv("PGQ_DSN", database)
    module = importlib.import_module("support.celery.pooled")
    with module.pool:
        yield module
    del sys.modules[module.__name__]


@pytest.mark.parametrize("runner", ["threads", "processes", "coroutines"])
def test_the_middleware_holds_the_pool_and_the_job(pooled, client, database, runner):
    async def in_loop():
        async with AsyncClient(database) as own:
            with pooled.tasks.bind(pooled.tasks.get_client(), own):
                await pooled.tasks.async_worker(concurrency=1).run(until_idle=True)

    done, failed = pooled.work.delay("ok"), pooled.work.delay("fail")
    if runner == "coroutines":
        asyncio.run(in_loop())
    else:
        size = "processes" if runner == "processes" else "concurrency"
        pooled.tasks.worker(**{size: 1}).run(until_idle=True)

    assert done.result == "OK" * 1000
    assert repr(failed.result) == "KeyError('FAIL')"
    assert [client.get_job(job_id).attempt for job_id in (1, 2)] == [1, 1]


def test_a_blocked_save_needs_no_thread_of_the_default_executor(pooled, client, database):
    @pooled.app.task(bind=True, queue="q")
    def fetch(self):
        if self.request.retries:
            return retried.set()
        pooled.borrowed.get().enter_context(pooled.pool.connection())
        waits.append(executor.submit(retried.wait, 60))
        return self.retry(countdown=0)

    async def main():
        asyncio.get_running_loop().set_default_executor(executor)
        async with AsyncClient(database) as own:
            with pooled.tasks.bind(pooled.tasks.get_client(), own):
                await pooled.tasks.async_worker(concurrency=1).run(until_idle=True)

    executor, retried, waits = ThreadPoolExecutor(1), threading.Event(), []
    fetch.delay()
    asyncio.run(main())

    assert [wait.result() for wait in waits] == [True]


def test_a_blocked_save_works_while_executors_refuse_work(pooled, database, monkeypatch):
    def refuse(executor, *args, submit=ThreadPoolExecutor.submit):
        # Every executor refuses after the main thread has ended. Those of asgiref must work here,
        # because another test may have set up Django.
        if not executor._thread_name_prefix.startswith("pgq"):
            return submit(executor, *args)
        raise RuntimeError("cannot schedule new futures after interpreter shutdown")

    @pooled.app.task(bind=True, queue="q")
    def fetch(self):
        if self.request.retries:
            return "retried"
        pooled.borrowed.get().enter_context(pooled.pool.connection())
        monkeypatch.setattr(ThreadPoolExecutor, "submit", refuse)
        return self.retry(countdown=0)

    async def main():
        async with AsyncClient(database) as own:
            with pooled.tasks.bind(pooled.tasks.get_client(), own):
                return await pooled.tasks.async_worker(concurrency=1).run(until_idle=True)

    fetch.delay()
    assert asyncio.run(main()).acked == 1


def test_a_release_before_a_blocked_save_is_logged(client, conn, caplog):
    def releasing(handler):
        def call(job):
            with conn.transaction(), suppress(Snooze):
                client.release(job.job_id, job.token, delay=timedelta(days=1), conn=conn)
                handler(job)

        return call

    tasks = Tasks(client, middleware=[releasing])

    @App(tasks).task(bind=True, queue="q")
    def fetch(self):
        self.retry(exc=OSError())

    fetch.delay()
    tasks.worker().run(until_idle=True)

    assert "the retry state was not saved" in caplog.text


def test_a_pool_whose_connection_takes_no_timeout(client, database):
    class Pool(ConnectionPool):
        def connection(self):
            return super().connection()

    with Pool(database, min_size=1, open=True) as pool:
        tasks = Tasks(Client(pool))

        @App(tasks).task(bind=True, queue="q")
        def fetch(self):
            return self.request.retries or self.retry(countdown=0)

        handle = fetch.delay()
        tasks.worker().run(until_idle=True)

        assert handle.result == 1


@pytest.mark.parametrize(
    "setting",
    [
        "default_transaction_isolation=serializable",
        "client_encoding=LATIN1",
        "extra_float_digits=-15",
        "array_nulls=off",
        "search_path=nowhere",
    ],
)
def test_settings_of_the_connection(client, database, setting):
    more, runs = ["日\\'", 1.23456789], []
    with Client(make_conninfo(database, options=f"-c {setting}")) as own:
        tasks = Tasks(own)

        @App(tasks).task(bind=True, queue="q", max_retries=2)
        def fetch(self, values):
            runs.append((self.request.retries, values))
            self.retry(args=[values + more], exc=OSError("日"), countdown=0)

        handle = fetch.delay([])
        tasks.worker().run(until_idle=True)

        assert runs == [(n, more * n) for n in range(3)]
        assert repr(handle.result) == "OSError('日')"


def test_a_middleware_that_calls_the_handler_again_gets_the_retry(client):
    def twice(handler):
        def call(job):
            with suppress(Exception):
                return handler(job)
            return handler(job)

        return call

    tasks, runs = Tasks(client, middleware=[twice]), []

    @App(tasks).task(bind=True, queue="q")
    def fetch(self, page):
        runs.append((self.request.retries, page))
        return page or self.retry(args=[5])

    fetch.delay(0)
    tasks.worker().run(until_idle=True)

    assert runs == [(0, 0), (1, 5)]
