"""A SQLAlchemy session that discards an uncommitted job logs a warning."""

import asyncio
import gc
import re
import subprocess
import sys
import weakref
from contextlib import suppress

import pytest
from flask import Flask
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import create_engine, text
from sqlalchemy.ext.asyncio import async_scoped_session, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, scoped_session, sessionmaker

from pgq_sql import AsyncClient, Client
from pgq_sql._local_server._launcher import Cluster
from pgq_sql._schema._install import migrate
from pgq_sql.tasks import Tasks
from pgq_sql.testing import eager
from support.client.drivers import url


def welcome_task(client, conn):
    return Tasks(client, conn=lambda: conn).task("welcome", queue="q")(lambda: None)


@pytest.fixture
def engine(database):
    engine = create_engine(url(database, "psycopg"))
    yield engine
    engine.dispose()


@pytest.fixture
def lost(caplog):
    return lambda: re.findall(r"discarded the jobs of (.*)\. Commit", caplog.text)


@pytest.mark.parametrize("kind", ["session", "scoped"])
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
        "savepoint enqueue savepoint select": True,
        "savepoint savepoint enqueue release": True,
        "savepoint enqueue savepoint select undo undo": False,
        "enqueue rollback enqueue": True,
        "savepoint enqueue undo savepoint release": False,
        "savepoint enqueue release savepoint undo": True,
        "enqueue savepoint release": True,
    }.items():
        caplog.clear()
        conn = Session(engine) if kind == "session" else scoped_session(sessionmaker(engine))
        savepoints = []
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
def test_async_sessions(client, database, lost, driver, level):
    async def main():
        engine = create_async_engine(url(database, driver), isolation_level=level)
        make = async_sessionmaker(engine)
        for end in ("commit", "rollback", "close"):
            assert lost() == []
            for conn in (make(), async_scoped_session(make, asyncio.current_task)):
                await welcome_task(client, conn).async_enqueue()
                await getattr(conn, end)()
                await conn.close()
        await engine.dispose()

    asyncio.run(main())
    assert lost() == ([] if level == "AUTOCOMMIT" else ["task welcome"] * 2)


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


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2", "pg8000"])
@pytest.mark.parametrize("kind", ["session", "scoped"])
def test_garbage_collection_warns_and_frees_the_connection(client, database, lost, driver, kind):
    engine = create_engine(url(database, driver))
    for end in ("commit", "rollback", None):
        assert lost() == []
        with sessionmaker(engine).begin() as conn:
            conn.execute(text("select"))
        if kind == "scoped":
            conn = scoped_session(sessionmaker(engine))
        client.enqueue("q", conn=conn)
        if end:
            getattr(conn, end)()
        reference = weakref.ref(conn)
        del conn
        gc.collect()
        assert (reference(), engine.pool.checkedout()) == (None, 0)
    engine.dispose()
    assert lost() == ["queue q"]


@pytest.mark.filterwarnings("ignore:The garbage collector is trying", "ignore::ResourceWarning")
@pytest.mark.parametrize("driver", ["psycopg", "asyncpg"])
def test_an_enqueue_after_an_async_block_warns(client, database, lost, driver):
    async def main():
        engine = create_async_engine(url(database, driver))
        make = async_sessionmaker(engine)
        async with make() as session:
            await AsyncClient(database).enqueue("q", conn=session)
        assert lost() == ["queue q"]
        async with make.begin() as session:
            pass
        await AsyncClient(database).enqueue_outbox("q", "remote", {}, conn=session)
        del session
        gc.collect()
        await engine.dispose()

    asyncio.run(main())
    assert lost() == ["queue q", "queue remote"]


@pytest.mark.parametrize("mode", ["conditional_savepoint", "create_savepoint", "control_fully"])
@pytest.mark.parametrize("overridden", [False, True])
def test_fixtures_are_silent_in_any_order(client, engine, lost, mode, overridden):
    class Routing(Session):
        def get_bind(self, *_, **__):
            return connection

    for steps in ("session rollback close", "rollback session close", "session close", "close"):
        connection = engine.connect()
        connection.begin()
        make = Routing if overridden else sessionmaker(connection)
        session = make(join_transaction_mode=mode)
        client.enqueue("q", conn=session)
        if "rollback" in steps:
            client.enqueue("q", conn=session.connection())
        for step in steps.split():
            session.close() if step == "session" else getattr(connection, step)()
    assert lost() == []


def test_fixtures_without_an_open_transaction_are_silent(client, engine, lost):
    with engine.connect() as connection:
        with Session(connection, join_transaction_mode="create_savepoint") as session:
            client.enqueue("q", conn=session)
        connection.begin()
        with Session(connection) as session:
            session.execute(text("select"))
            session.rollback()  # this also ends the fixture's transaction
            client.enqueue("q", conn=session)
    assert lost() == []


def test_a_further_enqueue_adds_no_listener(client, engine):
    def listeners():
        return len(session.dispatch.after_transaction_end)

    counts = []
    for _ in range(2):
        with sessionmaker(engine).begin() as session:
            for _ in range(2):
                client.enqueue("q", conn=session)
                counts.append(listeners())
    assert counts == counts[:1] * 4


@pytest.mark.parametrize("commits", [False, True])
def test_an_exit_with_an_open_session_prints_no_error(client, database, commits):
    address = url(database, "psycopg")
    program = f"""
from sqlalchemy import create_engine
from sqlalchemy.orm import Session
from pgq_sql import Client
session = Session(create_engine({address!r}))
Client({database!r}).enqueue("q", conn=session)
if {commits}:
    session.commit()
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert done.returncode == 0
    assert all("discarded the jobs" in line and not commits for line in done.stderr.splitlines())


def test_two_phase_transactions(lost):
    with Cluster(settings={"max_prepared_transactions": "1", "fsync": "off"}) as cluster:
        migrate(cluster.uri)
        with Client(cluster.uri) as client:
            client.create_queue("q")
            for driver in ("psycopg", "psycopg2"):
                engine = create_engine(url(cluster.uri, driver))
                for end in ("commit", "rollback", "close"):
                    with Session(engine, twophase=True) as session:
                        client.enqueue_outbox("q", end, {}, conn=session)
                        getattr(session, end)()
                engine.dispose()
    assert lost() == ["queue close"] * 2
