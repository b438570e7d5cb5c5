"""Closing a SQLAlchemy session or connection with an uncommitted job logs a warning."""

import asyncio
import gc
import re
from contextlib import suppress

import pytest
from flask import Flask
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import QueuePool, create_engine, text
from sqlalchemy.ext.asyncio import async_scoped_session, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, scoped_session, sessionmaker

from pgq_sql.tasks import Tasks
from pgq_sql.testing import eager


def url(database, driver="psycopg"):
    return database.replace("postgresql:", f"postgresql+{driver}:", 1)


def welcome_task(client, conn):
    return Tasks(client, conn=lambda: conn).task("welcome", queue="q")(lambda: None)


@pytest.fixture
def engine(database):
    engine = create_engine(url(database))
    yield engine
    engine.dispose()


@pytest.fixture
def lost(caplog):
    return lambda: re.findall(r"discarded the jobs of (.*)\. Commit", caplog.text)


@pytest.mark.parametrize("kind", ["session", "scoped", "connection"])
def test_only_a_close_that_discards_a_job_warns(client, engine, lost, caplog, kind):
    for steps, warns in {
        "select commit enqueue": True,
        "select": False,
        "enqueue commit": False,
        "enqueue commit select": False,
        "enqueue commit enqueue enqueue": True,
        "enqueue rollback": False,
        "enqueue rollback select": False,
        "savepoint enqueue": True,
        "savepoint enqueue release": True,
        "savepoint enqueue release commit": False,
        "savepoint enqueue undo": False,
        "savepoint savepoint enqueue release undo": False,
        "enqueue savepoint enqueue undo": True,
        "enqueue savepoint enqueue rollback": False,
        "enqueue savepoint enqueue commit": False,
    }.items():
        caplog.clear()
        conn = engine.connect() if kind == "connection" else scoped_session(sessionmaker(engine))
        conn, savepoints = conn() if kind == "session" else conn, []
        for step in steps.split():
            match step:
                case "select":
                    conn.execute(text("select"))
                case "enqueue":
                    welcome_task(client, conn).enqueue()
                case "savepoint":
                    savepoints.append(conn.begin_nested())
                case "release":
                    savepoints.pop().commit()
                case "undo":
                    savepoints.pop().rollback()
                case _:
                    getattr(conn, step)()
        conn.close()
        assert lost() == ["task welcome"] * warns, steps


def test_every_call_that_adds_a_job_is_named(client, engine, lost, caplog):
    session = Session(engine)
    task = welcome_task(client, session)
    client.subscribe("news", "q")
    client.enqueue("q", dedup_key="taken")
    for call, expected in [
        (lambda: task.enqueue_many([task.prepare()] * 2), ["task welcome"]),
        (task.using(children=[task.prepare()]).enqueue, ["task welcome"]),
        (lambda: asyncio.run(task.async_enqueue()), ["task welcome"]),
        (lambda: client.enqueue("q", conn=session), ["queue q"]),
        (lambda: client.enqueue_many("q", [1], conn=session), ["queue q"]),
        (lambda: client.enqueue_outbox("q", "remote", {}, conn=session), ["queue remote"]),
        (lambda: client.publish("news", conn=session), ["topic news"]),
        (lambda: client.publish("unheard", conn=session), []),
        (lambda: client.get_job(1, conn=session), []),
        (lambda: task.enqueue_many([]), []),
        (task.using(dedup_key="taken").enqueue, []),
        (task.using(autocommit=True).enqueue, []),
    ]:
        caplog.clear()
        with session:
            call()
        assert lost() == expected


@pytest.mark.parametrize("driver", ["psycopg", "asyncpg"])
@pytest.mark.parametrize("level", ["READ COMMITTED", "AUTOCOMMIT"])
def test_async_sessions_and_connections(client, database, lost, driver, level):
    async def main():
        engine = create_async_engine(url(database, driver), isolation_level=level)
        make = async_sessionmaker(engine)
        for end in ("commit", "rollback", "close"):
            assert lost() == []
            for conn in (
                make(),
                async_scoped_session(make, asyncio.current_task),
                await engine.connect(),
            ):
                await welcome_task(client, conn).async_enqueue()
                await getattr(conn, end)()
                await conn.close()
        await engine.dispose()

    asyncio.run(main())
    assert lost() == ([] if level == "AUTOCOMMIT" else ["task welcome"] * 3)


def test_engines_warn_after_others_were_disposed(client, database, lost):
    class LargePool(QueuePool):
        # Few objects have this size, so a new pool tends to get the address of a disposed one.
        __slots__ = tuple(f"padding{number}" for number in range(52))

    engines = []
    for _ in range(3):
        for engine in [create_engine(url(database), poolclass=LargePool) for _ in range(10)]:
            with engine.connect() as connection:
                welcome_task(client, connection).enqueue()
            engine.dispose()
            engines.append(engine)
        gc.collect()
    assert lost() == ["task welcome"] * len(engines)


@pytest.mark.parametrize("is_eager", [False, True])
def test_flask_warns_in_eager_mode_as_in_production(client, database, lost, is_eager):
    app = Flask(__name__)
    app.config["SQLALCHEMY_DATABASE_URI"] = url(database, "psycopg2")
    db = SQLAlchemy(app)
    task = welcome_task(client, db.session)
    with eager(is_eager), app.app_context():
        task.enqueue()
        db.session.commit()
    assert lost() == []
    with eager(is_eager), app.app_context():
        task.enqueue()
        engine = db.engine
    engine.dispose()
    assert lost() == ["task welcome"]


def test_the_rollback_of_a_fixture_or_of_an_exception_is_silent(client, engine, lost):
    for is_eager in (False, True):
        with eager(is_eager), engine.connect() as connection, connection.begin() as transaction:
            with Session(connection, join_transaction_mode="create_savepoint") as session:
                welcome_task(client, session).enqueue()
            transaction.rollback()
    for begin in (engine.begin, sessionmaker(engine).begin):
        with suppress(KeyError), begin() as conn:
            welcome_task(client, conn).enqueue()
            raise KeyError
    assert lost() == []
