"""Without a pool, the transactions of a worker's handlers wait beyond a limit."""

import asyncio
import threading
import time
from datetime import timedelta

import pytest
from psycopg_pool import ConnectionPool

from pgq_sql import AsyncClient, AsyncWorker, BatchConsumer, Client, Consumer, Worker
from pgq_sql.worker._runtime import _transaction_slots
from support.postgres.servers import wait_until
from support.worker.workers import WAIT_TIMEOUT


@pytest.fixture
def one_slot(monkeypatch):
    monkeypatch.setattr(_transaction_slots, "MAX_TRANSACTIONS", 1)


def enqueue(client, count):
    for _ in range(count):
        client.enqueue("q", max_attempts=1)


def run_async(database, create_consumer):
    async def main():
        async with AsyncClient(database) as own:
            worker = AsyncWorker(own, {"q": create_consumer(own)})
            return await asyncio.wait_for(worker.run(until_idle=True), WAIT_TIMEOUT)

    return asyncio.run(main())


@pytest.mark.parametrize("kind", ["job", "batch", "step"])
def test_coroutines_share_twenty_connections(client, database, kind):
    enqueue(client, 60)
    sessions, is_full = set(), asyncio.Event()

    def create_consumer(own):
        async def use(conn):
            sessions.add(conn.info.backend_pid)
            if len(sessions) == 20:
                is_full.set()
            await is_full.wait()
            await own.list_workers()

        async def handle(work):
            if kind == "step":
                await work.transactional_step("use", use)
            else:
                async with work.transaction() as conn:
                    await use(conn)

        return BatchConsumer(handle, size=2) if kind == "batch" else handle

    assert (run_async(database, create_consumer).acked, len(sessions)) == (60, 20)


@pytest.mark.usefixtures("one_slot")
def test_the_wait_does_not_count_towards_the_timeout(client):
    enqueue(client, 8)
    sessions = set()

    def handle(job):
        with job.transaction() as conn:
            sessions.add(conn.info.backend_pid)
            time.sleep(0.4)

    consumer = Consumer(handle, timeout=timedelta(seconds=2))
    assert (Worker(client, {"q": consumer}).run(until_idle=True).acked, len(sessions)) == (8, 1)


@pytest.mark.usefixtures("one_slot")
def test_a_timeout_ends_a_step_for_which_another_waits(client, database):
    enqueue(client, 1)

    async def handle(job):
        steps = (job.transactional_step(name, lambda _: asyncio.Event().wait()) for name in "ab")
        await asyncio.gather(*steps)

    consumer = Consumer(handle, timeout=timedelta(seconds=0.3))
    assert run_async(database, lambda _: consumer).dead == 1


@pytest.mark.usefixtures("one_slot")
def test_a_thread_that_has_timed_out_frees_its_slot(client):
    enqueue(client, 2)
    is_first, done = threading.Lock(), threading.Event()

    def handle(job):
        with job.transaction():
            if is_first.acquire(blocking=False):
                assert done.wait(WAIT_TIMEOUT)
        done.set()

    consumer = Consumer(handle, timeout=timedelta(seconds=2))
    report = Worker(client, {"q": consumer}).run(until_idle=True)
    assert (report.acked, report.dead) == (1, 1)


@pytest.mark.usefixtures("one_slot")
def test_nested_transactions_do_not_wait(client, database):
    enqueue(client, 2)

    async def handle(batch):
        async with batch[0].transaction(), batch[1].transaction():
            pass

    assert run_async(database, lambda _: BatchConsumer(handle, size=2)).acked == 2


@pytest.mark.usefixtures("one_slot")
def test_a_transaction_can_wait_for_a_job_that_needs_one(client):
    client.enqueue("q", "first", max_attempts=1)

    def handle(job):
        with job.transaction():
            if job.payload == "first":
                other = client.enqueue("q", "second", keep_done=timedelta(hours=1))
                client.wait(other.job_id, timeout=WAIT_TIMEOUT)

    assert Worker(client, {"q": handle}).run(until_idle=True).acked == 2


@pytest.mark.usefixtures("one_slot")
def test_jobs_do_not_collect_behind_the_limit_and_then_exceed_their_rate(client):
    client.create_queue("limited", rate_limit=1, rate_interval=timedelta(milliseconds=100))
    client.create_queue("plain")
    enqueue(client, 1)
    started, plain_ran, waiting = [], threading.Event(), []

    def occupy(job):
        with job.transaction():
            client.enqueue_many("limited", [{}] * 6)
            wait_until(lambda: started)
            client.enqueue("plain", delay=timedelta(seconds=1))
            assert plain_ran.wait(WAIT_TIMEOUT)
            waiting.extend(started)

    def call(job):
        started.append(job.job_id)
        with job.transaction():
            pass

    worker = Worker(client, {"q": occupy, "limited": call, "plain": lambda _: plain_ran.set()})
    thread = threading.Thread(target=worker.run)
    thread.start()
    try:
        wait_until(lambda: len(started) == 6 and waiting)
    finally:
        worker.stop()
        thread.join()
    # On a busy machine, another claim can precede the wait of the first job.
    assert len(waiting) <= 3


def test_a_pool_replaces_the_limit(client, database):
    enqueue(client, 2)
    both = threading.Barrier(2)

    def handle(job):
        with job.transaction():
            both.wait(WAIT_TIMEOUT)

    with ConnectionPool(database, min_size=2) as pool:
        assert Worker(Client(pool), {"q": handle}).run(until_idle=True).acked == 2
