"""Tasks enqueue in the transaction of their default connection."""

import asyncio
from datetime import timedelta

import psycopg
import pytest
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session, scoped_session, sessionmaker

from pgq_sql import InvalidArgument, InvalidState
from pgq_sql.client._internal import joining
from pgq_sql.tasks import Tasks


def define(client, current):
    client.create_queue("default", keep_done=timedelta(hours=1))
    tasks = Tasks(client, conn=current)

    @tasks.task()
    def double(n: int) -> int:
        return 2 * n

    return tasks, double


def committed(conn):
    return [n for (n,) in conn.execute("select payload['n'] from pgq_sql.jobs order by 1")]


@pytest.fixture
def engine(database):
    engine = create_engine("postgresql+psycopg://", creator=lambda: psycopg.connect(database))
    yield engine
    engine.dispose()


@pytest.fixture(params=["psycopg", "session", "scoped session"])
def session(request, engine, database):
    opened = {
        "psycopg": lambda: psycopg.connect(database),
        "session": lambda: Session(engine),
        "scoped session": lambda: scoped_session(sessionmaker(engine)),
    }[request.param]()
    yield opened
    opened.close()


def test_enqueues_commit_and_roll_back_with_the_session(client, conn, session):
    _, double = define(client, lambda: session)
    for end, expected in (session.rollback, []), (session.commit, [1, 2, 3, 4]):
        double.enqueue(1)
        double.enqueue_many([double.prepare(2)])
        asyncio.run(double.async_enqueue(3))
        asyncio.run(double.async_enqueue_many([double.prepare(4)]))
        assert committed(conn) == []
        end()
        assert committed(conn) == expected


def test_an_async_session(client, conn, database):
    async def main():
        engine = create_async_engine(
            "postgresql+psycopg://", async_creator=lambda: psycopg.AsyncConnection.connect(database)
        )
        async with AsyncSession(engine) as session:
            _, double = define(client, lambda: session)
            with pytest.raises(TypeError, match="async_enqueue"):
                double.enqueue(0)
            job = await double.async_enqueue(1)
            with pytest.raises(InvalidState, match="not committed"):
                await job.async_result()
            await session.rollback()
            await double.async_enqueue(2)
            await session.commit()
        await engine.dispose()

    asyncio.run(main())
    assert committed(conn) == [2]


def test_enqueues_outside_the_session(client, conn, engine):
    with Session(engine) as session:
        current = [session]
        tasks, double = define(client, lambda: current[0])
        double.using(conn=conn).enqueue(1)
        double.using(conn=session).using(autocommit=True).using(priority=1).enqueue(2)
        double.using(autocommit=True).using(conn=session).enqueue(-1)
        with tasks.bind(client):
            double.enqueue(-2)
        with tasks.bind(joining(client, lambda: conn)):
            double.enqueue(3)
        current[0] = None
        double.enqueue(4)
    assert committed(conn) == [1, 2, 3, 4]


def test_a_result_leaves_the_session_idle(client, engine):
    with Session(engine) as session:
        tasks, double = define(client, lambda: session)
        job = double.enqueue(2)
        with pytest.raises(InvalidState, match="not committed"):
            job.result()
        session.commit()
        assert tasks.worker().run(until_idle=True).acked == 1
        assert job.result(0) == 4
        assert not session.in_transaction()


def test_a_wait_in_a_handler_rejects_an_uncommitted_job(client, engine):
    with Session(engine) as session:
        tasks, double = define(client, lambda: session)

        @tasks.task()
        def waits() -> None:
            with pytest.raises(InvalidState, match="not committed"):
                double.enqueue(1).result(0)
            session.rollback()

        waits.using(autocommit=True, max_attempts=1).enqueue()
        assert tasks.worker().run(until_idle=True).acked == 1


def test_wrong_arguments(client, conn):
    with pytest.raises(TypeError, match="conn must be a function"):
        Tasks(client, conn=conn)
    _, double = define(client, lambda: conn)
    with pytest.raises(InvalidArgument, match="cannot be combined"):
        double.using(conn=conn, autocommit=True)
    with pytest.raises(InvalidArgument, match="autocommit applies to the whole batch"):
        double.enqueue_many([double.using(autocommit=True).prepare(1)])
