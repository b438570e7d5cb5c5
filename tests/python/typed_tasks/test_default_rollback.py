"""What a job leaves uncommitted on the default connection is rolled back, and is not a success."""

import asyncio
import threading
from contextlib import suppress
from datetime import timedelta

import psycopg
import pytest
from sqlalchemy import create_engine, text
from sqlalchemy.exc import DBAPIError
from sqlalchemy.ext.asyncio import async_scoped_session, async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, scoped_session, sessionmaker

from pgq_sql import Retry
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.testing import drain

INSERT = "insert into booking values (1)"
ERRORS = (DBAPIError, psycopg.Error)


class Base(DeclarativeBase):
    pass


class Booking(Base):
    __tablename__ = "booking"
    id: Mapped[int] = mapped_column(primary_key=True)


@pytest.fixture(params=["Worker", "AsyncWorker", "drain"])
def work(request, client):
    def async_worker(tasks):
        asyncio.run(tasks.async_worker(["q"], concurrency=1).run(until_idle=True))

    return {
        "Worker": run,
        "AsyncWorker": async_worker,
        "drain": lambda tasks: drain(client, tasks, queues=["q"]),
    }[request.param]


@pytest.fixture
def session(database, conn):
    conn.execute("create table booking (id integer); insert into booking values (0)")
    engine = create_engine("postgresql+psycopg://", creator=lambda: psycopg.connect(database))
    scoped = scoped_session(sessionmaker(engine))
    yield scoped
    scoped.remove()
    engine.dispose()


@pytest.fixture(params=["session", "connection", "psycopg"])
def default(request, session, database):
    with session.get_bind().connect() as connection, psycopg.connect(database) as plain:
        yield {"session": session, "connection": connection, "psycopg": plain}[request.param]


def run(tasks, concurrency=1):
    tasks.worker(["q"], concurrency=concurrency).run(until_idle=True)


def execute(default, statement):
    default.execute(statement if isinstance(default, psycopg.Connection) else text(statement))


def define(client, default, function, **options):
    client.create_queue("mails")
    tasks = Tasks(client, conn=lambda: default, **options)
    mail = tasks.task("mail", queue="mails")(lambda: None)
    job = tasks.task("book", queue="q")(lambda: function(mail) and None)
    return tasks, job.using(autocommit=True).enqueue()


def outcome(conn, job):
    """Return the job's state, and the numbers of new bookings and of mails."""
    open_ones = """select from pg_stat_activity
        where datname = current_database() and state ~ 'in transaction'"""
    assert conn.execute(open_ones).rowcount == 0
    bookings = conn.execute("select from booking where id > 0").rowcount
    mails = conn.execute("select from pgq_sql.jobs where queue = 'mails'").rowcount
    return job.status(), bookings, mails


def test_the_retry_does_not_commit_the_failed_attempt(client, conn, default, work):
    def book(mail):
        execute(default, INSERT)
        mail.enqueue()
        if current_job().attempt == 1:
            raise Retry(delay=timedelta(0))
        default.commit()

    tasks, job = define(client, default, book)
    work(tasks)
    assert outcome(conn, job) == ("done", 1, 1)


@pytest.mark.parametrize("end", [None, "remove", "commit"])
@pytest.mark.parametrize("left", [INSERT, "select from booking for update", "add", "select 1"])
def test_a_success_must_commit_its_writes(client, conn, session, left, end):
    def book(_):
        session.add(Booking(id=1)) if left == "add" else execute(session, left)

    def ending(handler):
        return lambda job: (handler(job), end and getattr(session, end)())[0]

    tasks, job = define(client, session, book, middleware=[ending])
    run(tasks)
    state = "done" if end == "commit" or left == "select 1" else "dead"
    assert outcome(conn, job) == (state, end == "commit" and left in (INSERT, "add"), 0)


@pytest.mark.parametrize("in_step", [False, True])
def test_every_worker_finds_the_writes(client, conn, session, work, in_step):
    def book(_):
        if in_step:
            current_job().step("book", lambda: execute(session, INSERT))
            session.commit()
        else:
            execute(session, INSERT)

    tasks, job = define(client, session, book)
    work(tasks)
    assert outcome(conn, job) == ("dead", 0, 0)


@pytest.mark.parametrize(("fails", "state"), [(False, "dead"), (True, "done")])
def test_a_session_for_each_coroutine(client, conn, database, session, work, fails, state):
    async def connect():
        opened.append(await psycopg.AsyncConnection.connect(database))
        return opened[-1]

    engine, opened = create_async_engine("postgresql+psycopg://", async_creator=connect), []
    scoped = async_scoped_session(async_sessionmaker(engine), asyncio.current_task)
    tasks = Tasks(client, conn=lambda: scoped)

    @tasks.task(queue="q")
    async def book() -> None:
        await scoped.execute(text(INSERT))
        if fails and current_job().attempt == 1:
            raise Retry(delay=timedelta(0))
        if fails:
            await scoped.commit()

    job = book.using(autocommit=True).enqueue()
    try:
        work(tasks)
        assert outcome(conn, job) == (state, fails, 0)
    finally:
        for one in opened:
            one.pgconn.finish()


@pytest.mark.parametrize(("after", "state"), [("select 1", "done"), (INSERT, "dead")])
def test_a_write_that_a_savepoint_has_undone_needs_no_commit(client, conn, session, after, state):
    conn.execute(
        "create table seen (id serial, key integer unique); insert into seen values (9, 1)"
    )

    def book(_):
        with suppress(DBAPIError), session.begin_nested():
            execute(session, "insert into seen (key) values (1)")
        execute(session, after)

    tasks, job = define(client, session, book)
    run(tasks)
    assert outcome(conn, job) == (state, 0, 0)


def test_a_transactional_task_fails_before_its_ack(client, conn, session, work):
    tasks = Tasks(client, conn=lambda: session)

    @tasks.task(queue="q", transactional=True)
    def book(own: psycopg.Connection) -> None:
        own.execute(INSERT)
        execute(session, INSERT)

    job = book.using(autocommit=True).enqueue()
    work(tasks)
    assert outcome(conn, job) == ("dead", 0, 0)


def test_an_unreachable_connection_is_no_error(client):
    def current():
        raise RuntimeError("outside of a context")

    tasks = Tasks(client, conn=current)
    job = tasks.task("book", queue="q")(lambda: None).using(autocommit=True).enqueue()
    run(tasks)
    assert client.get_job(job.job_id).state == "done"


def test_a_shared_connection_is_not_rolled_back(client, conn, database, session, caplog):
    written = threading.Event()
    with psycopg.connect(database) as shared:
        tasks = Tasks(client, conn=lambda: shared)

        @tasks.task(queue="q")
        def book() -> None:
            shared.execute(INSERT)
            written.set()
            for one in others:
                with suppress(Exception):
                    client.wait(one.job_id, timeout=timedelta(seconds=60))
            shared.commit()

        @tasks.task(queue="q", max_attempts=1)
        def fail() -> None:
            written.wait(60)
            raise ValueError

        job = book.using(autocommit=True).enqueue()
        others = [fail.using(autocommit=True).enqueue() for _ in range(2)]
        run(tasks, concurrency=3)
        assert outcome(conn, job) == ("done", 1, 0)
    assert caplog.text.count("share a default connection") == 1


def test_a_scope_that_has_ended_is_not_shared(client, conn, session, caplog):
    """Flask names a scope by the `id` of its context, which a later context can get."""
    scoped = scoped_session(session.session_factory, scopefunc=lambda: "reused")
    first_ended, second_ended = threading.Event(), threading.Event()

    def outer(handler):
        def call(job):
            is_first = job.job_id == first.job_id
            if not is_first:
                first_ended.wait(60)
            try:
                return handler(job)
            finally:
                scoped.remove()
                (first_ended if is_first else second_ended).set()
                second_ended.wait(60)

        return call

    tasks = Tasks(client, conn=lambda: scoped, middleware=[outer])
    first = tasks.task("read", queue="q")(lambda: None).using(autocommit=True).enqueue()
    book = tasks.task("book", queue="q")(lambda: execute(scoped, INSERT))
    job = book.using(autocommit=True).enqueue()
    run(tasks, concurrency=2)
    assert outcome(conn, job) == ("dead", 0, 0)
    assert "share a default connection" not in caplog.text


def test_a_drain_keeps_the_changes_of_the_test(client, conn, session):
    tasks, job = define(client, session, lambda _: None)
    session.add(Booking(id=1))
    drain(client, tasks, queues=["q"])
    session.commit()
    assert outcome(conn, job) == ("done", 1, 0)


@pytest.mark.parametrize("ends", ["", "commit", "rollback", "commit rollback"])
def test_a_caught_error_does_not_lose_an_enqueue(client, conn, default, ends):
    def book(mail):
        mail.enqueue()
        with suppress(*ERRORS):
            execute(default, "select 1 / 0")
        for end in ends.split():
            getattr(default, end)()
            execute(default, "select 1")

    tasks, job = define(client, default, book)
    run(tasks)
    is_meant = ends == "rollback" and not isinstance(default, psycopg.Connection)
    assert outcome(conn, job) == ("done" if is_meant else "dead", 0, 0)


def test_an_enqueue_with_conn_may_be_rolled_back(client, conn, default):
    def book(mail):
        mail.using(conn=default).enqueue()
        default.rollback()
        execute(default, "select 1")

    tasks, job = define(client, default, book)
    run(tasks)
    assert outcome(conn, job) == ("done", 0, 0)


@pytest.mark.parametrize("before", [None, "select 1", INSERT])
def test_an_enqueue_after_the_ack_exists(client, conn, default, before):
    def book(mail):
        current_job().ack(conn=default)
        default.commit()
        if before:
            execute(default, before)
        mail.enqueue()

    tasks, job = define(client, default, book)
    run(tasks)
    assert outcome(conn, job) == ("done", before == INSERT, 1)


def test_an_enqueue_stays_in_the_transaction_of_the_ack(client, conn, default):
    def book(mail):
        current_job().ack(conn=default)
        mail.enqueue()

    tasks, job = define(client, default, book)
    run(tasks)
    assert outcome(conn, job) == ("dead", 0, 0)
