"""The manual's recipes have the same effects in eager mode as with a worker, or it logs why not."""

import asyncio
import logging
import threading
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from datetime import timedelta
from functools import partial

import psycopg
import pytest
import sqlalchemy as sa
from flask import Flask, has_app_context
from flask_sqlalchemy import SQLAlchemy
from psycopg.conninfo import conninfo_to_dict
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

from pgq_sql import AsyncClient, JobFailed, WaitTimeout
from pgq_sql.tasks import Tasks, async_current_job, current_job
from pgq_sql.testing import Stalled, _awaited_job, _eager, _other_workers, eager
from support.integrations.django_project import Project

HOUR = timedelta(hours=1)
SAVEPOINTS = {"join_transaction_mode": "create_savepoint"}


class Base(orm.DeclarativeBase):
    pass


class Note(Base):
    __tablename__ = "notes"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    text: orm.Mapped[str]


@pytest.fixture
def engine(database):
    engine = sa.create_engine("postgresql+psycopg://", creator=partial(psycopg.connect, database))
    Base.metadata.create_all(engine)
    yield engine
    engine.dispose()


def write(session, text):
    session.add(Note(text=text))
    session.flush()


@contextmanager
def transaction(session, way):
    """Open and end a transaction in one of the usual ways."""
    if way in ("commit", "rollback", "close"):
        yield
        getattr(session, way)()
        return
    savepoint = session.begin_nested if way == "savepoint" else nullcontext
    with suppress(ZeroDivisionError), session.begin(), savepoint():
        yield
        if way == "failed block":
            raise ZeroDivisionError


BLOCKS = ["block", "savepoint", "failed block"]
CALLERS = ["commit", "rollback", "close", *BLOCKS]
TASKS = [
    ("job", "block"),
    *(("own", way) for way in ("commit", "block", "rollback")),
    *(("shared", way) for way in ("commit", "rollback", "close", "block", "raise")),
]
"""The connection or session that a task uses, and how it ends the transaction."""


class Application:
    """An application that follows a recipe. `bind` is an engine, or a test's connection."""

    def __init__(self, recipe, client, bind, stack):
        self.recipe, self.new_session = recipe, orm.sessionmaker(bind, **SAVEPOINTS)
        self.session, self.context = orm.scoped_session(self.new_session), nullcontext
        if recipe == "flask":
            app = Flask(__name__)
            app.config["SQLALCHEMY_DATABASE_URI"] = "postgresql+psycopg://"
            db = SQLAlchemy(app, session_options=SAVEPOINTS.copy())
            with app.app_context():
                db.engines[None] = bind
            self.session, self.context = db.session, app.app_context
        else:
            stack.callback(self.session.remove)
        self.tasks = Tasks(
            client,
            conn=None if recipe == "conn" else lambda: self.session,
            middleware=[self.in_app_context] if recipe == "flask" else [],
        )
        self.task = self.tasks.task("work", queue="q", max_attempts=1)(self.work)

    def in_app_context(self, handler):
        def call(job):
            with nullcontext() if has_app_context() else self.context():
                handler(job)
                self.session.commit()

        return call

    def work(self, source: str, way: str) -> None:
        if source == "job":
            with current_job().transaction() as conn:
                conn.execute("insert into notes (text) values ('task')")
        elif way == "raise":
            raise ValueError("no stock")
        else:
            opened = self.new_session() if source == "own" else nullcontext(self.session())
            with opened as session, transaction(session, way):
                write(session, "task")

    def request(self, caller, task):
        with self.context(), self.session() as session, transaction(session, caller):
            write(session, "before")
            self.task.using(conn=session if self.recipe == "conn" else None).enqueue(*task)
            write(session, "after")


def effects(client, engine, recipe, caller, task, mode):
    """Return the notes that one request leaves."""
    with ExitStack() as stack:
        conn = stack.enter_context(engine.connect())
        conn.execute(sa.delete(Note))
        conn.commit()
        conn.begin()
        app = Application(recipe, client, conn if mode == "rolled back" else engine, stack)
        try:
            with eager(mode != "worker"):
                app.request(caller, task)
        except sa.exc.InvalidRequestError:
            return None
        if mode == "worker" and client.list_jobs(state="ready"):
            app.tasks.worker(concurrency=1).run(until_idle=True)
        notes = sorted(conn.scalars(sa.select(Note.text)))
    for job in client.list_jobs(state="running"):
        client.cancel(job.job_id)
    return notes


def reason(recipe, caller, task, mode):
    """Return what eager mode must log if the effects differ. None means that they must not."""
    source, way = task
    drain_commits = mode == "rolled back" and caller not in BLOCKS
    fails = task in (("shared", "raise"), ("shared", "block"))
    task_commits = task == ("shared", "commit") or (recipe == "flask" and not fails)
    if source == "shared" and way in ("rollback", "close") and not drain_commits:
        return "undone the caller's work"
    if task_commits and caller in BLOCKS:
        return "ended the transaction of the caller's begin()"
    if (task_commits or drain_commits) and caller == "rollback":
        return "this rollback keeps the work"
    if task_commits and caller == "close" and mode == "committed":
        return "closed without a commit"
    if (task_commits or drain_commits) and caller == "close":
        return "has committed the caller's session"
    if task == ("shared", "block"):
        return "A transaction is already begun"
    if source == "own" and mode == "committed" and caller in ("rollback", "close", "failed block"):
        return "runs jobs before the caller's commit"
    return None


RECIPES = ["conn", "default connection", "flask"]
RECIPES_IN_CI = {
    "commit": ["conn", "flask"],
    "rollback": ["default connection"],
    "close": ["conn", "flask"],
    "block": ["default connection"],
    "savepoint": ["conn", "flask"],
    "failed block": ["default connection"],
}


@pytest.mark.parametrize(
    ("caller", "recipe"),
    [
        pytest.param(
            caller, recipe, marks=() if recipe in RECIPES_IN_CI[caller] else pytest.mark.lab
        )
        for caller in CALLERS
        for recipe in RECIPES
    ],
)
def test_sessions(client, engine, caplog, recipe, caller):
    caplog.set_level(logging.INFO, "pgq_sql.testing")
    unexplained = []
    for task in TASKS:
        if recipe == "conn" and task[0] == "shared" and task[1] != "raise":
            continue  # such a task cannot reach its caller's session
        expected = effects(client, engine, recipe, caller, task, "worker")
        assert ("before" in expected) == (caller in ("commit", "block", "savepoint"))
        for mode in ("committed", "rolled back"):
            caplog.clear()
            found = effects(client, engine, recipe, caller, task, mode)
            why = reason(recipe, caller, task, mode)
            if found != expected and not (why and why in caplog.text):
                unexplained.append((task, mode, expected, found, why))
            assert why or "eager(False)" not in caplog.text, (task, mode)
            assert caller != "commit" or why or "without a commit" not in caplog.text, (task, mode)
    assert not unexplained


@pytest.mark.parametrize("way", ["commit", "rollback", "close"])
def test_a_task_keeps_the_work_after_a_begin_without_a_block(client, engine, way):
    with ExitStack() as stack, engine.connect() as conn, conn.begin(), eager(reraise=True):
        app = Application("default connection", client, conn, stack)
        with app.session() as session:
            session.begin()
            write(session, "before")
            job = app.task.using(keep_done=HOUR).enqueue("shared", way)
            assert job.status() == "done"
            notes = sorted(session.scalars(sa.select(Note.text)))
    assert notes == (["before", "task"] if way == "commit" else ["before"])


@pytest.mark.parametrize("caller", ["commit", "block", "failed block"])
@pytest.mark.parametrize("driver", ["asyncpg", "psycopg"])
def test_async_sessions(client, database, engine, driver, caller):
    async def run(async_client, async_engine, conn, mode):
        tasks = Tasks(async_client)

        @tasks.task(queue="q")
        async def work() -> None:
            async with AsyncSession(shared, **SAVEPOINTS) as own, own.begin():
                own.add(Note(text="task"))

        await conn.begin()
        shared = conn if mode == "rolled back" else async_engine
        session = AsyncSession(shared, **SAVEPOINTS)
        with eager(mode != "worker"), suppress(ZeroDivisionError):
            async with session, nullcontext() if caller == "commit" else session.begin():
                session.add(note := Note(text="order"))
                await session.flush()
                await work.using(conn=session).async_enqueue()
                session.add(Note(text=f"after {note.text}"))
                if caller == "commit":
                    await session.commit()
                elif caller == "failed block":
                    raise ZeroDivisionError
        if mode == "worker":
            await tasks.async_worker().run(until_idle=True)
        return sorted(await conn.scalars(sa.select(Note.text)))

    async def main(mode):
        url = database.replace("postgresql:", f"postgresql+{driver}:")
        async_engine = create_async_engine(url, poolclass=sa.NullPool)
        async with AsyncClient(database) as async_client, async_engine.connect() as conn:
            return await run(async_client, async_engine, conn, mode)

    expected = [] if caller == "failed block" else ["after order", "order", "task"]
    assert asyncio.run(main("rolled back")) == asyncio.run(main("worker")) == expected


@pytest.mark.parametrize("is_eager", [True, False])
@pytest.mark.parametrize("driver", ["asyncpg", "psycopg"])
def test_the_fastapi_recipe(client, database, engine, caplog, driver, is_eager):
    tasks = Tasks(client)

    @tasks.task(queue="q", max_attempts=1)
    async def send() -> None:
        async with async_current_job().transaction() as conn:
            await conn.execute("update notes set text = 'mailed'")

    async def order():
        url = database.replace("postgresql:", f"postgresql+{driver}:")
        session = AsyncSession(create_async_engine(url, poolclass=sa.NullPool))
        async with session, session.begin():
            await session.execute(sa.insert(Note).values(text="new"))
            await send.using(conn=session).async_enqueue()
        if not is_eager:
            await tasks.async_worker().run(until_idle=True)

    with eager(is_eager):
        asyncio.run(order())
    differs = is_eager and driver == "asyncpg"
    with engine.connect() as conn:
        assert conn.scalar(sa.select(Note.text)) == ("new" if differs else "mailed")
    assert ("Connect the test with psycopg 3" in caplog.text) == differs


DJANGO_TESTS = """
from contextlib import nullcontext
from unittest.mock import patch

import psycopg
from django.db import transaction
from django.test import TransactionTestCase
from pgq_sql.testing import eager

from .models import Note
from .tasks import tasks, write

class Tests(TransactionTestCase):
    def effects(self, caller, way, is_eager):
        Note.objects.all().delete()
        with eager(is_eager), nullcontext() if caller == "autocommit" else transaction.atomic():
            if caller == "on_commit":
                transaction.on_commit(lambda: write.enqueue(way))
            else:
                write.enqueue(way)
            if caller == "rollback":
                transaction.set_rollback(True)
        if not is_eager:
            tasks.worker().run(until_idle=True)
        return Note.objects.count()

    def test_transactions(self):
        for caller in ("autocommit", "atomic", "on_commit", "rollback"):
            for way in ("autocommit", "atomic", "rollback"):
                found = [self.effects(caller, way, is_eager) for is_eager in (False, True)]
                self.assertEqual(found, [int("rollback" not in (caller, way))] * 2, (caller, way))

    def test_a_drain_reuses_and_closes_its_connection(self):
        init = psycopg.Connection.__init__
        with patch.object(psycopg.Connection, "__init__", autospec=True, side_effect=init) as new:
            self.assertEqual(self.effects("autocommit", "atomic", True), 1)
        self.assertLessEqual(new.call_count, 3)
        self.assertTrue(new.call_args.args[0].closed)
"""

DJANGO_TASKS = """
from contextlib import nullcontext

from django.db import transaction
from pgq_sql.django import tasks

from .models import Note

@tasks.task()
def write(way: str) -> None:
    with nullcontext() if way == "autocommit" else transaction.atomic():
        Note.objects.create()
        if way == "rollback":
            transaction.set_rollback(True)
"""


def test_django(tmp_path, server, database, template):
    project = Project(tmp_path, server.dsn(conninfo_to_dict(database)["dbname"]))
    project.clone_for_tests(template)
    project.write("shop/models.py", "from django.db import models\nclass Note(models.Model): pass")
    project.write("shop/tasks.py", DJANGO_TASKS)
    project.write("shop/tests.py", DJANGO_TESTS)
    assert "Ran 2 tests" in project.manage("test", "shop.tests").stderr


class TestAnotherWorker:
    @pytest.mark.usefixtures("client")
    def test_an_embedded_worker(self, database, monkeypatch):
        monkeypatch.setattr(_other_workers, "MAX_WAIT", 60)

        async def main():
            async with AsyncClient(database) as async_client:
                tasks, sent = Tasks(async_client), []

                @tasks.task(queue="q")
                async def send(n: int) -> None:
                    await asyncio.sleep(0.05)
                    sent.append(n)

                running = asyncio.create_task((worker := tasks.async_worker()).run())
                try:
                    for n in range(10):
                        await send.async_enqueue(n)
                        assert n in sent
                finally:
                    worker.stop()
                    await running

        with eager():
            asyncio.run(main())

    @pytest.mark.parametrize("ends", [True, False])
    def test_an_uncommitted_claim(self, client, database, monkeypatch, caplog, ends):
        monkeypatch.setattr(_other_workers, "MAX_WAIT", 60 if ends else 0)

        @contextmanager
        def claim_first():
            (job,) = client.claim("q", "other", conn=conn)
            client.ack(job.job_id, job.token, conn=conn)
            if ends:
                threading.Timer(0.2, conn.commit).start()
            yield

        task = Tasks(client, lifespan=claim_first).task("t", queue="q", keep_done=HOUR)(lambda: 1)
        with psycopg.connect(database) as conn, eager():
            assert task.enqueue().status() == ("done" if ends else "ready")
        assert ("another worker is serving" in caplog.text) != ends


class TestResult:
    @pytest.fixture(params=["sync", "async"])
    def result(self, request):
        def result(job, timeout=None):
            if request.param == "sync":
                return job.result(timeout)
            return asyncio.run(job.async_result(timeout))

        with eager():
            yield result

    def price(self, client, **options):
        @Tasks(client, **options).task(queue="q", keep_done=HOUR, max_attempts=3, retry_delay=HOUR)
        def price(failures: int) -> int:
            if current_job().attempt <= failures:
                raise LookupError("no price list")
            return 7

        return price

    @pytest.mark.parametrize("autocommit", [True, False])
    def test_it_runs_the_retries(self, client, database, result, autocommit):
        with psycopg.connect(database, autocommit=autocommit) as conn:
            price = self.price(client, conn=lambda: conn)
            assert result(price.enqueue(2)) == 7
            with pytest.raises(JobFailed, match="no price list"):
                result(price.enqueue(3))

    def test_a_wait_with_a_timeout_runs_no_retry(self, client, result):
        job = self.price(client).enqueue(1)
        client.promote(job.job_id)
        with pytest.raises(WaitTimeout, match="no price list"):
            result(job, 0.05)
        assert job.status() == "ready"

    def test_endless_retries(self, client, result, monkeypatch):
        monkeypatch.setattr(_awaited_job, "MAX_RETRIES", 1)
        with pytest.raises(Stalled, match="no price list"):
            result(self.price(client).enqueue(3))

    def test_failing_children(self, client, result):
        price = self.price(client)
        assert result(price.using(children=[price.prepare(2)] * 2).enqueue(1)) == 7
        with pytest.raises(JobFailed, match="no price list"):
            result(price.using(depends_on=[price.enqueue(1).job_id]).enqueue(3))

    def finish_at_the_warning(self, client, monkeypatch):
        """Another worker acks the job with the result 8, once the wait has lasted a while."""

        def work(_message, job_id):
            (claimed,) = client.claim("q", "other")
            client.ack(job_id, claimed.token, result=8)

        monkeypatch.setattr(_eager, "STALL_AFTER", 0.1)
        monkeypatch.setattr(_eager.log, "warning", work)

    def test_it_leaves_a_job_to_a_later_worker(self, client, result, monkeypatch):
        self.finish_at_the_warning(client, monkeypatch)
        with eager(False):
            job = self.price(client).enqueue(0)
        assert result(job) == 8

    def test_it_leaves_a_retry_to_a_live_worker(self, client, result, monkeypatch):
        job = self.price(client).enqueue(1)
        client.promote(job.job_id)
        client.report_worker("other", ["q"], every=HOUR)
        self.finish_at_the_warning(client, monkeypatch)
        assert result(job) == 8
