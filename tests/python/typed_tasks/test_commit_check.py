"""A job is not done while its task's enqueue on the default connection is uncommitted."""

import asyncio
from contextlib import suppress
from contextvars import ContextVar
from functools import partial

import asyncpg
import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict
from sqlalchemy import create_engine, text
from sqlalchemy.exc import IntegrityError
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session, scoped_session, sessionmaker

from pgq_sql.tasks import Tasks, async_current_job, current_job
from pgq_sql.testing import drain

ERROR = "did not commit the default connection"


@pytest.fixture(params=["Worker", "AsyncWorker", "drain"])
def work(request, client):
    return {
        "Worker": lambda tasks: tasks.worker(["q"], concurrency=1).run(until_idle=True),
        "AsyncWorker": lambda tasks: asyncio.run(tasks.async_worker(["q"]).run(until_idle=True)),
        "drain": lambda tasks: drain(client, tasks, queues=["q"]),
    }[request.param]


@pytest.fixture
def session(database):
    engine = create_engine("postgresql+psycopg://", creator=lambda: psycopg.connect(database))
    sessions = []
    factory = sessionmaker(engine)

    def create():
        sessions.append(factory())
        return sessions[-1]

    yield scoped_session(create)
    for one in sessions:
        one.close()
    engine.dispose()


def define(client, current, **options):
    client.create_queue("receipts")
    tasks = Tasks(client, conn=current, **options)
    return tasks, tasks.task("receipt", queue="receipts")(lambda: None)


def outcome(client, conn, job):
    """Return the job's state and the number of receipts."""
    found = client.get_job(job.job_id)
    assert (ERROR in (found.last_error or "")) == (found.state == "dead")
    assert found.attempt == 1
    locks = """select count(*) from pg_stat_activity
        where datname = current_database() and state ~ 'in transaction'
        and backend_xid is not null"""
    assert conn.execute(locks).fetchone() == (0,)
    return found.state, conn.execute("select from pgq_sql.jobs where queue = 'receipts'").rowcount


def start(tasks, function):
    return tasks.task("charge", queue="q")(function).using(autocommit=True).enqueue()


@pytest.mark.parametrize(
    ("end", "expected"),
    [
        ("flush", ("dead", 0)),
        ("close", ("dead", 0)),
        ("commit", ("done", 1)),
        ("rollback", ("done", 0)),
    ],
)
def test_the_task_must_end_the_transaction(client, conn, session, work, end, expected):
    tasks, receipt = define(client, lambda: session)

    def charge():
        receipt.enqueue()
        getattr(session, end)()
        session.execute(text("select 1"))  # a later transaction does not matter

    job = start(tasks, charge)
    work(tasks)
    assert outcome(client, conn, job) == expected


@pytest.mark.parametrize("kind", ["connection", "of session", "bound session", "psycopg"])
@pytest.mark.parametrize(
    ("end", "expected"),
    [("close", ("dead", 0)), ("commit", ("done", 1)), ("rollback", ("done", 0))],
)
def test_closing_a_connection_is_no_rollback(client, conn, database, session, kind, end, expected):
    with session.get_bind().connect() as connection, psycopg.connect(database) as plain:
        own = session()
        given = {
            "connection": connection,
            "of session": own.connection(),
            "bound session": Session(connection),
            "psycopg": plain,
        }[kind]
        closed = {"of session": own, "bound session": connection}.get(kind, given)
        tasks, receipt = define(client, lambda: given)

        def charge():
            receipt.enqueue()
            getattr(closed if end == "close" else given, end)()

        job = start(tasks, charge)
        tasks.worker(["q"]).run(until_idle=True)
        if (kind, end) == ("psycopg", "rollback"):  # only SQLAlchemy reports a rollback
            expected = ("dead", 0)
        assert outcome(client, conn, job) == expected


def test_a_task_may_repeat_a_failed_commit(client, conn, session, caplog):
    conn.execute("create table number (n integer unique deferrable initially deferred)")
    tasks, receipt = define(client, lambda: session)

    def charge():
        for second in 1, 2:
            with suppress(IntegrityError), session():
                session.execute(text("insert into number values (1), (:n)"), {"n": second})
                receipt.enqueue()
                session.commit()

    job = start(tasks, charge)
    tasks.worker(["q"]).run(until_idle=True)
    assert outcome(client, conn, job) == ("done", 1)
    assert "without a commit" not in caplog.text


@pytest.mark.parametrize(("end", "expected"), [("close", ("dead", 0)), ("commit", ("done", 1))])
def test_a_session_cannot_commit_for_its_connection(client, conn, session, end, expected):
    with session.get_bind().connect() as connection:
        connection.begin()
        joined = Session(connection)
        tasks, receipt = define(client, lambda: joined)

        def charge():
            receipt.enqueue()
            joined.commit()
            getattr(connection, end)()

        job = start(tasks, charge)
        tasks.worker(["q"]).run(until_idle=True)
        assert outcome(client, conn, job) == expected


def test_an_earlier_rollback_does_not_excuse_a_close(client, conn, session):
    tasks, receipt = define(client, lambda: session)

    def charge(end: str):
        receipt.enqueue()
        session.rollback()
        with session.begin_nested():
            receipt.enqueue()
        getattr(session, end)()

    task = tasks.task(queue="q")(charge).using(autocommit=True)
    for end, expected in ("close", ("dead", 0)), ("commit", ("done", 1)):
        job = task.enqueue(end)
        tasks.worker(["q"], concurrency=1).run(until_idle=True)
        assert outcome(client, conn, job) == expected


@pytest.mark.parametrize(("end", "expected"), [("commit", ("done", 1)), ("rollback", ("dead", 0))])
def test_a_middleware_may_commit(client, conn, database, end, expected):
    def ending(handler):
        return lambda job: (handler(job), getattr(own, end)())[0]

    with psycopg.connect(database) as own:
        tasks, receipt = define(client, lambda: own, middleware=[ending])
        job = start(tasks, lambda: receipt.enqueue().job_id)
        tasks.worker(["q"]).run(until_idle=True)
        assert outcome(client, conn, job) == expected


def test_a_signal_and_a_connection_that_commits_each_call(client, conn, database):
    with psycopg.connect(database) as own:
        for own.autocommit, state in (False, "dead"), (True, "done"):
            tasks, receipt = define(client, lambda: own)
            target = receipt.using(autocommit=True).enqueue()
            job = start(tasks, partial(target.signal, "paid"))
            tasks.worker(["q"]).run(until_idle=True)
            assert outcome(client, conn, job)[0] == state


@pytest.mark.parametrize("driver", ["psycopg", "session", "asyncpg"])
@pytest.mark.parametrize("in_step", [False, True])
def test_an_async_connection(client, conn, database, work, driver, in_step):
    current, closers = ContextVar("conn", default=None), []
    tasks, receipt = define(client, current.get)

    async def connect():
        if driver == "asyncpg":
            given = conninfo_to_dict(database)
            login = {key: given.get(key) for key in ("host", "port", "user", "password")}
            own = await asyncpg.connect(database=given["dbname"], **login)
            await own.transaction().start()
            closers.append(own.close)
            return own
        own = await psycopg.AsyncConnection.connect(database)
        closers.append(own.close)
        if driver == "psycopg":
            return own

        async def creator():
            return own

        own_session = AsyncSession(
            create_async_engine("postgresql+psycopg://", async_creator=creator)
        )
        closers.append(own_session.close)
        return own_session

    async def enqueue():
        await receipt.async_enqueue()

    async def charge():
        current.set(await connect())
        await (async_current_job().step("send", enqueue) if in_step else enqueue())

    @tasks.task(queue="q")
    async def check(failure) -> None:  # it runs in the loop of the connection
        try:
            seen.append(outcome(client, conn, job))
        finally:
            for close in reversed(closers):
                await close()

    seen = []
    job = tasks.task(queue="q", on_failure=check)(charge).enqueue()
    work(tasks)
    assert seen == [("dead", 0)]


@pytest.mark.parametrize(
    ("way", "expected"),
    [
        ("later commit", ("dead", 0)),
        ("commit in step", ("done", 1)),
        ("conn", ("done", 1)),
        ("before step", ("done", 1)),
    ],
)
def test_a_step_is_not_saved_before_its_enqueue(client, conn, session, work, way, expected):
    tasks, receipt = define(client, lambda: session)

    def send():
        if way != "before step":
            receipt.enqueue()
        if way == "commit in step":
            session.commit()

    def charge():
        if way == "before step":
            receipt.enqueue()
        current_job().step("send", send, conn=session if way == "conn" else None, max_attempts=3)
        session.commit()

    job = start(tasks, charge)
    work(tasks)
    assert outcome(client, conn, job) == expected


def test_a_transactional_task_does_not_use_the_session(client, conn, session, work):
    tasks, receipt = define(client, lambda: session)
    charge = tasks.task("charge", queue="q", transactional=True)(lambda _: receipt.enqueue().job_id)
    job = charge.using(autocommit=True).enqueue()
    work(tasks)
    assert outcome(client, conn, job) == ("done", 1)
