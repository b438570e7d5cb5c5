"""Handlers that misuse their transaction or return an invalid result."""

import asyncio
from contextlib import suppress

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict
from psycopg_pool import AsyncConnectionPool

from pgq_sql import (
    AsyncClient,
    AsyncWorker,
    BatchConsumer,
    Consumer,
    InvalidState,
    Report,
    Retry,
    Worker,
)
from support.postgres.sql import scalar
from support.schema.consumers import EFFECTS, run_async

WRITE = "insert into effects select 1"
QUEUE_OPTIONS = {"max_attempts": 2}
ERROR = "select error from pgq_sql.dead_jobs"


@pytest.fixture
def client(client):
    client.enqueue("q")
    return client


class TestTransactions:
    def test_psycopg_rollback(self, client, conn):
        def handle(job):
            with job.transaction() as mine:
                mine.execute(WRITE)
                if job.attempt == 1:
                    raise psycopg.Rollback

        report = Worker(client, {"q": handle}).run(until_idle=True)
        assert report == Report(claimed=2, acked=1, retried=1)
        assert scalar(conn, EFFECTS) == [1]

    def test_psycopg_rollback_async(self, client, database, conn):
        async def handle(job):
            async with job.transaction() as mine:
                await mine.execute(WRITE)
                if job.attempt == 1:
                    raise psycopg.Rollback

        assert run_async(database, {"q": handle}) == Report(claimed=2, acked=1, retried=1)
        assert client.next_run_at("q") is None
        assert scalar(conn, EFFECTS) == [1]

    @pytest.mark.parametrize("statement", ["rollback", "commit"])
    def test_explicit_commit_or_rollback(self, client, conn, statement):
        def handle(job):
            with job.transaction() as mine:
                mine.execute(statement.encode())

        assert Worker(client, {"q": handle}).run(until_idle=True).dead == 1
        assert "the handler ended the job's transaction" in str(scalar(conn, ERROR))

    def test_psycopg_rollback_in_batch(self, client, conn):
        def handle(batch):
            with batch.transaction() as mine:
                mine.execute(WRITE)
                if batch[0].attempt == 1:
                    raise psycopg.Rollback

        report = Worker(client, {"q": BatchConsumer(handle)}).run(until_idle=True)
        assert report == Report(claimed=2, acked=1, retried=1)
        assert scalar(conn, EFFECTS) == [1]

    def test_nested_transaction_is_rejected(self, client):
        errors = []

        def handle(job):
            with job.transaction():
                try:
                    with job.transaction():
                        pass
                except InvalidState as error:
                    errors.append(error)

        report = Worker(client, {"q": handle}).run(until_idle=True)
        assert report == Report(claimed=1, acked=1)
        assert str(errors[0]) == "the job already has an open transaction"

    def test_rolled_back_ack_is_retried(self, client, database, conn):
        def handle(job):
            with psycopg.connect(database) as mine:
                mine.execute(WRITE)
                job.ack(conn=mine)
                if job.attempt == 1:
                    mine.rollback()

        report = Worker(client, {"q": handle}).run(until_idle=True)
        assert report == Report(claimed=2, acked=1, retried=1)
        assert scalar(conn, EFFECTS) == [1]

    def test_suppressed_sql_error(self, client, conn):
        def handle(job):
            with job.transaction() as mine, suppress(psycopg.Error):
                mine.execute("selec")

        assert Worker(client, {"q": handle}).run(until_idle=True).dead == 1
        assert "InFailedSqlTransaction" in str(scalar(conn, ERROR))


class AsyncCallable:
    async def __call__(self, _): ...


class TestReturnValues:
    @pytest.mark.parametrize(
        ("returned", "expected_text"),
        [
            (Retry, "TypeError: the handler returned Retry, which is not a valid result"),
            ((n for n in "ab"), "TypeError: the handler returned generator"),
            (ValueError("boom"), "ValueError: boom"),
        ],
    )
    def test_invalid_result_fails_job(self, client, conn, returned, expected_text):
        assert Worker(client, {"q": lambda _: returned}).run(until_idle=True).dead == 1
        assert str(scalar(conn, ERROR)).startswith(expected_text)

    def test_a_coroutine_in_a_thread(self, client, conn):
        async def handle(_): ...

        assert Worker(client, {"q": lambda job: handle(job)}).run(until_idle=True).dead == 1
        assert "requires an AsyncWorker" in str(scalar(conn, ERROR))
        with pytest.raises(TypeError, match="requires an AsyncWorker"):
            Worker(client, {"q": AsyncCallable()})

    def test_sync_handler_in_async_worker(self, client, database):
        """The handler has run, so the job is acked. A retry would repeat its effect."""
        calls = []
        assert run_async(database, {"q": calls.append}) == Report(claimed=1, acked=1)
        assert len(calls) == 1
        assert client.next_run_at("q") is None

    def test_dead_letter_on_must_be_a_tuple(self):
        with pytest.raises(TypeError, match="must be a tuple"):
            Consumer(print, dead_letter_on=[LookupError])


def test_async_worker_uses_connection_settings_of_pool(database, client):
    """The settings may be given only as the pool's `kwargs`."""
    options = conninfo_to_dict(database)

    async def handle(_): ...

    async def main():
        async with AsyncConnectionPool("", kwargs={**options, "autocommit": True}) as pool:
            return await AsyncWorker(AsyncClient(pool), {"q": handle}).run(until_idle=True)

    assert asyncio.run(main()) == Report(claimed=1, acked=1)
    assert client.next_run_at("q") is None


def test_a_cancelled_wait_for_a_connection_wakes_another(database):
    async def main():
        async with AsyncClient(database) as client:
            gate = asyncio.Event()

            async def hold():
                async with client._database.borrow():
                    await gate.wait()

            holders = [asyncio.create_task(hold()) for _ in range(8)]
            while client._database.source._slots().in_use < 8:
                await asyncio.sleep(0.01)
            waiting = [asyncio.create_task(client.schema_version()) for _ in range(2)]
            await asyncio.sleep(0.05)
            holders[0].cancel()
            await asyncio.sleep(0)
            waiting[0].cancel()
            assert await asyncio.wait_for(waiting[1], 10)
            gate.set()
            await asyncio.gather(*holders, *waiting, return_exceptions=True)

    asyncio.run(main())
