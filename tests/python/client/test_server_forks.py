"""A child neither uses nor closes its parent's sessions, however a server has forked it."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from psycopg_pool import AsyncConnectionPool, ConnectionPool

from pgq_sql import AsyncClient, Client, Worker
from pgq_sql._db import _fork, _inherited_pools
from support.client.forks import exit_code, fork_with_child_hooks, fork_without_hooks, needs_fork

pytestmark = needs_fork
BACKEND = "select pg_backend_pid()"


@pytest.fixture(params=[None, fork_without_hooks, fork_with_child_hooks])
def in_child(request):
    def run(function):
        assert exit_code(function, request.param) == 0

    return run


@pytest.fixture
def pool(database):
    """A pool of one connection, which is not open yet."""
    pool = ConnectionPool(database, min_size=1, open=False)
    yield pool
    pool.close()


def backend(client):
    return client._database.query(BACKEND)


def test_a_client_with_an_idle_connection(client, in_child):
    def child():
        with ThreadPoolExecutor(4) as threads:
            assert before not in list(threads.map(backend, [client] * 8))

    before = backend(client)
    in_child(child)
    in_child(client.close)
    assert backend(client) == before


@pytest.mark.parametrize("pooled", [False, True])
def test_an_async_client(database, in_child, pooled):
    def child():
        assert asyncio.run(backend(client)) != before

    pool = AsyncConnectionPool(database, min_size=1, open=False)
    client = AsyncClient(pool if pooled else database)
    with asyncio.Runner() as loop:
        loop.run(pool.open(wait=True))
        before = loop.run(backend(client))
        in_child(child)
        in_child(lambda: asyncio.run(client.close()))
        assert loop.run(backend(client)) == before
        loop.run(client.close())
        loop.run(pool.close())


@pytest.mark.parametrize("has_proc", [True, False])
def test_a_pool_that_the_parent_has_opened(pool, in_child, monkeypatch, tmp_path, has_proc):
    def child():
        for client in (early, late, Client(pool)):
            with client:
                assert backend(client) != before

    if not has_proc:
        monkeypatch.setattr(_inherited_pools, "_THREADS", tmp_path)
    early = Client(pool)
    pool.open(wait=True)
    late = Client(pool)
    before = backend(late)
    in_child(child)
    assert backend(early) == before


@pytest.mark.skipif(not _inherited_pools._THREADS.exists(), reason="needs /proc")
def test_a_pool_that_the_child_opens(pool, in_child):
    def child():
        with pool:
            assert backend(early) == backend(Client(pool))
            assert pool.get_stats()["requests_num"] == 2

    early = Client(pool)
    in_child(child)


def test_a_child_runs_a_worker_although_another_thread_held_the_lock(client):
    def hold():
        with _fork.lock:
            held.set()
            forked.wait()

    def child():
        assert Worker(client, {"q": lambda _: None}).run(until_idle=True).acked == 1

    client.enqueue("q")
    held, forked = threading.Event(), threading.Event()
    with ThreadPoolExecutor(1) as threads:
        threads.submit(hold)
        held.wait()
        try:
            assert exit_code(child, fork_without_hooks) == 0
        finally:
            forked.set()
