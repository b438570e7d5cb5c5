"""Eager mode logs a hint if a task fails before its caller's commit."""

import asyncio
from contextlib import contextmanager
from datetime import timedelta
from functools import partial

import psycopg
import pytest
import sqlalchemy as sa
from sqlalchemy.exc import NoResultFound
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session, sessionmaker

from pgq_sql import AsyncClient, Snooze
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.testing import async_drain, drain, eager

INSERT, SELECT = "insert into orders values (1)", sa.text("select id from orders")
HINT = "A task failed in eager mode while its caller's transaction was open"


@pytest.fixture(autouse=True)
def reraising():
    with eager(reraise=True):
        yield


@pytest.fixture
def engine(database):
    engine = sa.create_engine("postgresql+psycopg://", creator=partial(psycopg.connect, database))
    with engine.begin() as conn:
        conn.exec_driver_sql("create table orders (id int)")
    yield engine
    engine.dispose()


@pytest.fixture
def sessions(engine):
    return sessionmaker(engine)


@pytest.fixture
def tasks(client):
    return Tasks(client)


@pytest.fixture(params=["sync task", "async task"])
def load(request, tasks, sessions):
    """A task that reads the order in a session of its own."""

    def load() -> None:
        with sessions() as session:
            session.execute(SELECT).one()

    async def async_load() -> None:
        load()

    return tasks.task("load", queue="q")(load if request.param == "sync task" else async_load)


@pytest.fixture(params=["psycopg", "connection", "session"])
def ordering(request, database, engine):
    """A transaction that adds an order."""

    @contextmanager
    def ordering():
        if request.param == "psycopg":
            with psycopg.connect(database) as conn:
                conn.execute(INSERT)
                yield conn
        else:
            with (
                engine if request.param == "connection" else sessionmaker(engine)
            ).begin() as conn:
                conn.execute(sa.text(INSERT))
                yield conn

    return ordering


@pytest.fixture
def hints(caplog):
    return lambda: [one for one in caplog.messages if one.startswith(HINT)]


def test_the_hint_and_its_remedy(load, ordering, client, tasks, hints):
    unchanged = "^No row was found when one was required$"
    with pytest.raises(NoResultFound, match=unchanged), ordering() as conn:
        load.using(conn=conn).enqueue()
    (hint,) = hints()
    assert "eager(False)" in hint

    with eager(False), ordering() as conn:
        load.using(conn=conn).enqueue()
    assert [run.outcome for run in drain(client, tasks).runs] == ["acked"]


def test_without_reraise(load, ordering, hints):
    with eager(), ordering() as conn:
        load.using(conn=conn).enqueue()
    assert len(hints()) == 1


@pytest.mark.parametrize("kind", ["psycopg", "session"])
def test_an_async_caller(load, database, tasks, kind, hints):
    connect = partial(psycopg.AsyncConnection.connect, database)
    engine = create_async_engine(
        "postgresql+psycopg://", async_creator=connect, poolclass=sa.NullPool
    )

    async def order(commit):
        async with await connect() if kind == "psycopg" else AsyncSession(engine) as conn:
            await conn.execute(INSERT if kind == "psycopg" else sa.text(INSERT))
            await load.using(conn=conn).async_enqueue()
            await (conn.commit() if commit else conn.rollback())

    async def main():
        with pytest.raises(NoResultFound):
            await order(commit=False)
        with eager():
            await order(commit=False)
        assert len(hints()) == 2
        with eager(False):
            await order(commit=True)
        async with AsyncClient(database) as client:
            assert [run.outcome for run in (await async_drain(client, tasks)).runs] == ["acked"]

    asyncio.run(main())


def test_a_rollback_fixture_has_another_remedy(load, engine, sessions, hints):
    with engine.connect() as conn, conn.begin(), Session(conn) as session:
        session.execute(sa.text(INSERT))
        with pytest.raises(NoResultFound):
            load.using(conn=session).enqueue()
        assert "Bind the task's sessions" in hints()[0]
        sessions.configure(bind=conn)
        load.using(conn=session).enqueue()


def test_a_hint_for_each_attempt_despite_calls_of_the_queue(tasks, ordering, hints):
    other = tasks.task("other", queue="q")(lambda: None)

    @tasks.task(queue="q", max_attempts=3)
    def fail() -> None:
        other.enqueue()
        current_job().step("one", lambda: 1)
        raise ValueError("no order")

    with eager(with_scheduled=True), ordering() as conn:
        fail.using(conn=conn).enqueue()
    assert len(hints()) == 3


@pytest.mark.parametrize("through", ["the session", "job.transaction"])
def test_no_hint_if_the_task_shares_the_connection(tasks, sessions, through, hints):
    @tasks.task(queue="q")
    def fail() -> None:
        if through == "the session":
            session.execute(SELECT).one()
        else:
            with current_job().transaction() as conn:
                conn.execute(SELECT.text)
        raise KeyError

    with sessions.begin() as session:
        session.execute(sa.text(INSERT))
        with pytest.raises(KeyError):
            fail.using(conn=session).enqueue()
    assert not hints()


def test_no_hint_without_a_transaction_or_in_a_drain(load, ordering, client, tasks, hints):
    with pytest.raises(NoResultFound):
        load.enqueue()
    assert not hints()
    with eager(False), ordering() as conn:
        load.using(conn=conn).enqueue()
        with pytest.raises(NoResultFound):
            drain(client, tasks, conn=conn, reraise=True)
    assert not hints()


def test_no_hint_for_a_snooze(tasks, ordering, hints):
    @tasks.task(queue="q")
    def later() -> None:
        raise Snooze(timedelta(hours=1))

    with ordering() as conn:
        later.using(conn=conn).enqueue()
    assert not hints()
