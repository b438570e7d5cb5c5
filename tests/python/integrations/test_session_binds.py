"""A SQLAlchemy session without a default engine works as conn, or the error says what to pass."""

import asyncio

import pytest
from sqlalchemy import create_engine
from sqlalchemy.exc import UnboundExecutionError
from sqlalchemy.ext.asyncio import async_scoped_session, async_sessionmaker, create_async_engine
from sqlalchemy.orm import (
    DeclarativeBase,
    Mapped,
    Session,
    mapped_column,
    scoped_session,
    sessionmaker,
)

from pgq_sql import AsyncClient
from pgq_sql.tasks import Tasks
from pgq_sql.testing import eager
from support.client.drivers import url

exposes_binds = pytest.mark.skipif(not hasattr(Session(), "binds"), reason="needs SQLAlchemy 2.1")


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)


@pytest.fixture
def engine(database):
    engine = create_engine(url(database, "psycopg"))
    yield engine
    engine.dispose()


@exposes_binds
@pytest.mark.parametrize("scoped", [False, True])
def test_the_only_engine_is_used(client, engine, caplog, scoped):
    make = sessionmaker(binds={Base: engine, Order: engine})
    session = scoped_session(make) if scoped else make()
    job = client.enqueue("q", conn=session)
    assert client.get_job(job.job_id) is None
    session.commit()
    assert client.get_job(job.job_id) is not None
    client.enqueue("q", conn=session)
    session.close()
    assert caplog.text.count("discarded the jobs") == 1


@exposes_binds
@pytest.mark.parametrize("driver", ["psycopg", "asyncpg"])
def test_the_only_async_engine_is_used(client, database, driver):
    async def main():
        engine = create_async_engine(url(database, driver))
        make = async_sessionmaker(binds={Base: engine})
        for session in (make(), async_scoped_session(make, asyncio.current_task)):
            job = await AsyncClient(database).enqueue("q", conn=session)
            assert client.get_job(job.job_id) is None
            await session.commit()
            assert client.get_job(job.job_id) is not None
        await engine.dispose()

    asyncio.run(main())


@exposes_binds
@pytest.mark.parametrize("in_fixture", [False, True])
def test_eager_mode_uses_the_only_bind(client, engine, caplog, in_fixture):
    ran = []
    with engine.connect() as connection, connection.begin(), eager():
        binds = {Base: connection if in_fixture else engine}
        with Session(binds=binds, join_transaction_mode="create_savepoint") as session:
            tasks = Tasks(client, conn=lambda: session)
            tasks.task("welcome", queue="q")(lambda: ran.append(1)).enqueue()
            session.commit()
    assert ran == [1]
    assert "discarded the jobs" not in caplog.text


def test_the_error_for_two_engines_says_what_to_pass(client, database, engine):
    with Session(binds={Base: create_engine(url(database, "psycopg")), Order: engine}) as session:
        with pytest.raises(UnboundExecutionError) as raised:
            client.enqueue("q", conn=session)
        (note,) = raised.value.__notes__
        assert "session.connection(bind_arguments=" in note
        job = client.enqueue("q", conn=session.connection(bind_arguments={"mapper": Order}))
        session.commit()
    assert client.get_job(job.job_id) is not None


def test_an_overridden_get_bind_decides(client, engine, caplog):
    class Routing(Session):
        def get_bind(self, *_, **__):
            return engine

    class NeedsMapper(Session):
        def get_bind(self, mapper, **_):
            assert mapper is Order
            return engine

    with Routing(binds={Base: create_engine("sqlite://")}) as session:
        client.enqueue("q", conn=session)
    with NeedsMapper() as session:
        client.enqueue("q", conn=session.connection(bind_arguments={"mapper": Order}))
    assert caplog.text.count("discarded the jobs") == 1
