"""`job.transaction()` and `job.ack()` commit the handler's writes atomically with the ack."""

import asyncio
import logging
from dataclasses import fields
from datetime import timedelta

import psycopg
import pytest
from sqlalchemy import create_engine, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

from pgq_sql import (
    AsyncClient,
    AsyncWorker,
    Closed,
    Job,
    LeaseLost,
    Report,
    RunningJob,
    Worker,
)
from pgq_sql.worker._job._held_job import NO_ACK
from support.consumers import EFFECTS, run_async
from support.sql import scalar
from support.workers import WAIT_TIMEOUT, messages

JOBS = "select count(*) from pgq_sql.jobs"
WRITE = "insert into effects select 1"
QUEUE_OPTIONS = {"max_attempts": 3}


@pytest.fixture
def client(client):
    client.enqueue("q")
    return client


@pytest.fixture
def engine(database):
    engine = create_engine(database.replace("postgresql:", "postgresql+psycopg:", 1))
    yield engine
    engine.dispose()


def test_both_commit(client, conn):
    def handle(job):
        with job.transaction() as mine:
            mine.execute(WRITE)
            assert scalar(conn, EFFECTS) == []
        assert scalar(conn, EFFECTS) == [1]
        assert scalar(conn, JOBS) == 0

    report = Worker(client, {"q": handle}).run(until_idle=True)
    assert report == Report(claimed=1, acked=1)
    assert scalar(conn, EFFECTS) == [1]


def test_neither_commits(client, conn):
    def handle(job):
        with job.transaction() as mine:
            mine.execute(WRITE)
            if job.attempt == 1:
                raise ValueError("boom")

    report = Worker(client, {"q": handle}).run(until_idle=True)
    assert report == Report(claimed=2, acked=1, retried=1)
    assert scalar(conn, EFFECTS) == [1]


def test_connection_lost_before_commit(client, conn):

    def handle(job):
        with job.transaction() as mine:
            mine.execute(WRITE)
            if job.attempt == 1:
                conn.execute("select pg_terminate_backend(%s)", [mine.info.backend_pid])

    report = Worker(client, {"q": handle}).run(until_idle=True)
    assert report == Report(claimed=2, acked=1, retried=1)
    assert scalar(conn, EFFECTS) == [1]


def test_commit_response_lost(client, conn):
    """The job has one effect and does not run again."""

    def handle(job):
        with job.transaction() as mine:
            mine.execute(WRITE)
        # Make the worker forget that the commit succeeded.
        job._transaction.ack = NO_ACK
        raise psycopg.OperationalError("the connection was lost")

    report = Worker(client, {"q": handle}).run(until_idle=True)
    assert report == Report(claimed=1, lost=1)
    assert scalar(conn, EFFECTS) == [1]


def test_lease_lost_before_transaction(client, conn):
    errors = []

    def handle(job):
        if not errors:  # a release costs no attempt
            client.release(job.job_id, job.token)
        try:
            with job.transaction() as mine:
                mine.execute(WRITE)
        except LeaseLost as error:
            errors.append(type(error))
            raise

    report = Worker(client, {"q": handle}, concurrency=1).run(until_idle=True)
    assert errors == [LeaseLost]
    assert (report.claimed, report.acked, report.lost) == (2, 1, 1)
    assert scalar(conn, EFFECTS) == [1]


def test_lease_expires_during_transaction(client, conn):
    def handle(job):
        with job.transaction() as mine:
            mine.execute(WRITE)
            if job.attempt == 1:
                mine.execute("select pgq_sql.heartbeat(%s, %s, '1 ms')", [job.job_id, job.token])
                mine.execute("select pg_sleep(0.01)")

    report = Worker(client, {"q": handle}).run(until_idle=True)
    assert report.acked == 1
    assert scalar(conn, EFFECTS) == [1]


def test_exception_after_commit_keeps_ack(client, conn):
    def handle(job):
        with job.transaction() as mine:
            mine.execute(WRITE)
        raise ValueError("boom")

    report = Worker(client, {"q": handle}).run(until_idle=True)
    assert report == Report(claimed=1, acked=1)
    assert scalar(conn, JOBS) == 0


def test_committed_job_is_not_counted_as_lost(client, conn):
    client.enqueue("q", visibility_timeout=timedelta(seconds=2))
    conn.execute("delete from pgq_sql.job where id = 1")

    def handle(job):
        with job.transaction() as mine:
            mine.execute(WRITE)
        # Outlast the renewal that is due after a third of the lease.
        conn.execute("select pg_sleep(1.5)")

    assert Worker(client, {"q": handle}).run(until_idle=True) == Report(claimed=1, acked=1)


def test_one_transaction_per_thread(client, conn):
    """Open transactions do not use up the connections for renewals and acks."""
    client.enqueue_many("q", list(range(30)))

    def handle(job):
        with job.transaction() as mine:
            mine.execute("select pg_sleep(0.02)")
            mine.execute(WRITE)

    report = Worker(client, {"q": handle}, concurrency=20).run(until_idle=True)
    assert report == Report(claimed=31, acked=31)
    assert scalar(conn, "select count(*) from effects") == 31


@pytest.mark.parametrize("statement", ["select no_such_function()", "select 1 / 0"])
def test_handler_sql_errors_are_not_translated(client, statement):
    def handle(job):
        with pytest.raises(psycopg.Error), job.transaction() as mine:
            mine.execute(statement)

    assert Worker(client, {"q": handle}).run(until_idle=True) == Report(claimed=1, acked=1)


def test_outside_of_a_worker():
    job = RunningJob(*[None] * len(fields(Job)))
    with pytest.raises(Closed), job.transaction():
        pass
    with pytest.raises(Closed):
        job.child_results()


class TestAsync:
    def test_commit_rollback_and_after(self, client, conn, database):
        client.enqueue("q", "after")

        async def handle(job):
            async with job.transaction() as mine:
                await mine.execute(WRITE)
                if job.attempt == 1 and job.payload != "after":
                    raise ValueError("boom")
            if job.payload == "after":
                raise ValueError("boom")

        assert run_async(database, {"q": handle}) == Report(claimed=3, acked=2, retried=1)
        assert scalar(conn, EFFECTS) == [1, 1]

    def test_cancelled_during_transaction(self, client, conn, database):
        assert client is not None

        async def main():
            async with AsyncClient(database) as mine:
                began = asyncio.Event()

                async def handle(job):
                    async with job.transaction() as own:
                        await own.execute(WRITE)
                        began.set()
                        await asyncio.sleep(60)

                worker = AsyncWorker(mine, {"q": handle}, drain_timeout=timedelta(seconds=0.1))
                running = asyncio.create_task(worker.run())
                await asyncio.wait_for(began.wait(), WAIT_TIMEOUT)
                worker.stop()
                return await running

        report = asyncio.run(main())
        assert (report.claimed, report.acked) == (1, 0)
        assert scalar(conn, EFFECTS) == []
        assert scalar(conn, JOBS) == 1


class TestAck:
    """`job.ack(conn=...)` in a transaction that the application owns."""

    def test_commits_with_the_effect(self, client, conn, engine, caplog):
        def handle(job):
            with Session(engine) as session, session.begin():
                session.execute(text(WRITE))
                job.ack(conn=session)
                assert scalar(conn, JOBS) == 1

        report = Worker(client, {"q": handle}).run(until_idle=True)
        assert report == Report(claimed=1, acked=1)
        assert (scalar(conn, EFFECTS), scalar(conn, JOBS)) == ([1], 0)
        assert messages(caplog.records, logging.ERROR) == []
        assert messages(caplog.records, logging.WARNING) == []

    def test_rolls_back_with_the_effect(self, client, conn, engine):
        def handle(job):
            with Session(engine) as session, session.begin():
                session.execute(text(WRITE))
                job.ack(conn=session)
                if job.attempt == 1:
                    raise ValueError("boom")

        report = Worker(client, {"q": handle}).run(until_idle=True)
        assert report == Report(claimed=2, acked=1, retried=1)
        assert scalar(conn, EFFECTS) == [1]

    def test_rejected_without_the_lease(self, client, conn, engine):
        def handle(job):
            if job.token == 1:
                client.release(job.job_id, job.token)
            with Session(engine) as session, session.begin():
                session.execute(text(WRITE))
                job.ack(conn=session)

        report = Worker(client, {"q": handle}, concurrency=1).run(until_idle=True)
        assert (report.acked, report.lost) == (1, 1)
        assert scalar(conn, EFFECTS) == [1]

    @pytest.mark.usefixtures("client")
    def test_async_session(self, database, conn):
        async def main():
            engine = create_async_engine(database.replace("postgresql:", "postgresql+psycopg:", 1))

            async def handle(job):
                async with AsyncSession(engine) as session, session.begin():
                    await session.execute(text(WRITE))
                    await job.ack(conn=session)

            async with AsyncClient(database) as async_client:
                worker = AsyncWorker(async_client, {"q": handle})
                report = await worker.run(until_idle=True)
            await engine.dispose()
            return report

        assert asyncio.run(main()) == Report(claimed=1, acked=1)
        assert (scalar(conn, EFFECTS), scalar(conn, JOBS)) == ([1], 0)
