"""`job.ack()` with SQLAlchemy, and the cases of `job.transaction()` that need no other mode."""

import asyncio
import logging
from dataclasses import fields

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
    Report,
    RunningJob,
    Worker,
)
from pgq_sql.worker._job._claim import State
from support.postgres.sql import scalar
from support.schema.consumers import EFFECTS
from support.worker.workers import messages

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


def test_commit_response_lost(client, conn):
    """The job has one effect and does not run again."""

    def handle(job):
        with job.transaction() as mine:
            mine.execute(WRITE)
        # Make the worker forget that the commit succeeded.
        job._claim.state = State.HELD
        raise psycopg.OperationalError("the connection was lost")

    report = Worker(client, {"q": handle}).run(until_idle=True)
    assert report == Report(claimed=1, lost=1)
    assert scalar(conn, EFFECTS) == [1]


def test_outside_of_a_worker():
    job = RunningJob(*[None] * len(fields(Job)))
    with pytest.raises(Closed), job.transaction():
        pass
    with pytest.raises(Closed):
        job.child_results()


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
