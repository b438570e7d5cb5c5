"""Handlers that end their transaction otherwise, or answer what is no result: nothing is acked."""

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
from support.consumers import EFFECTS, run_async
from support.sql import scalar

WRITE = "insert into effects select 1"
QUEUE_OPTIONS = {"max_attempts": 2}
ERROR = "select error from pgq_sql.dead_jobs"


@pytest.fixture
def client(client):
    client.enqueue("q")
    return client


class TestTransactions:
    def test_psycopg_s_rollback(self, client, conn):
        def handle(job):
            with job.transaction() as mine:
                mine.execute(WRITE)
                if job.attempt == 1:
                    raise psycopg.Rollback

        report = Worker(client, {"q": handle}).run(until_idle=True)
        assert report == Report(claimed=2, acked=1, retried=1)
        assert scalar(conn, EFFECTS) == [1]

    def test_psycopg_s_rollback_in_the_loop(self, client, database, conn):
        async def handle(job):
            async with job.transaction() as mine:
                await mine.execute(WRITE)
                if job.attempt == 1:
                    raise psycopg.Rollback

        assert run_async(database, {"q": handle}) == Report(claimed=2, acked=1, retried=1)
        assert client.next_run_at("q") is None
        assert scalar(conn, EFFECTS) == [1]

    @pytest.mark.parametrize("statement", ["rollback", "commit"])
    def test_a_statement_that_ends_it(self, client, conn, statement):
        def handle(job):
            with job.transaction() as mine:
                mine.execute(statement.encode())

        assert Worker(client, {"q": handle}).run(until_idle=True).dead == 1
        assert "the handler ended the job's transaction" in str(scalar(conn, ERROR))

    def test_of_a_batch(self, client, conn):
        def handle(batch):
            with batch.transaction() as mine:
                mine.execute(WRITE)
                if batch[0].attempt == 1:
                    raise psycopg.Rollback

        report = Worker(client, {"q": BatchConsumer(handle)}).run(until_idle=True)
        assert report == Report(claimed=2, acked=1, retried=1)
        assert scalar(conn, EFFECTS) == [1]

    def test_two_at_once(self, client):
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

    def test_an_ack_whose_transaction_was_given_up(self, client, database, conn):
        def handle(job):
            with psycopg.connect(database) as mine:
                mine.execute(WRITE)
                job.ack(conn=mine)
                if job.attempt == 1:
                    mine.rollback()

        report = Worker(client, {"q": handle}).run(until_idle=True)
        assert report == Report(claimed=2, acked=1, retried=1)
        assert scalar(conn, EFFECTS) == [1]

    def test_an_error_that_is_swallowed_in_it(self, client, conn):
        def handle(job):
            with job.transaction() as mine, suppress(psycopg.Error):
                mine.execute("selec")

        assert Worker(client, {"q": handle}).run(until_idle=True).dead == 1
        assert "InFailedSqlTransaction" in str(scalar(conn, ERROR))


class Asynchronous:
    async def __call__(self, _): ...


class TestAnswers:
    @pytest.mark.parametrize(
        ("answer", "expected_text"),
        [
            (Retry, "TypeError: the handler returned Retry, which is not a valid result"),
            ((n for n in "ab"), "TypeError: the handler returned generator"),
            (ValueError("boom"), "ValueError: boom"),
        ],
    )
    def test_no_results(self, client, conn, answer, expected_text):
        assert Worker(client, {"q": lambda _: answer}).run(until_idle=True).dead == 1
        assert str(scalar(conn, ERROR)).startswith(expected_text)

    def test_a_coroutine_in_a_thread(self, client, conn):
        async def handle(_): ...

        assert Worker(client, {"q": lambda job: handle(job)}).run(until_idle=True).dead == 1
        assert "requires an AsyncWorker" in str(scalar(conn, ERROR))
        with pytest.raises(TypeError, match="requires an AsyncWorker"):
            Worker(client, {"q": Asynchronous()})

    def test_a_function_in_the_loop(self, client, database):
        """It has run, so that its job is done: to fail it would only repeat its effect."""
        calls = []
        assert run_async(database, {"q": calls.append}) == Report(claimed=1, acked=1)
        assert len(calls) == 1
        assert client.next_run_at("q") is None

    def test_kinds_that_are_no_tuple(self):
        with pytest.raises(TypeError, match="must be a tuple"):
            Consumer(print, dead_letter_on=[LookupError])


def test_an_async_worker_goes_where_the_pool_goes(database, client):
    """Also if the pool says so by its keywords alone."""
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
                async with client._borrow():
                    await gate.wait()

            holders = [asyncio.create_task(hold()) for _ in range(8)]
            while client._source._lent < 8:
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
