"""`conn=` in each library's usual idioms, and the objects that it rejects."""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
from pathlib import Path

import asyncpg
import django.core.cache
import django.db
import psycopg
import psycopg2
import psycopg2.extras
import pytest
import sqlalchemy as sa
from django.db import connection, transaction
from django.db.transaction import atomic
from sqlalchemy import event
from sqlalchemy.ext.asyncio import (
    AsyncConnection,
    AsyncSession,
    create_async_engine,
)
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from pgq_sql import AsyncClient, Client, QueueNotFound
from support.client.clients import live_jobs
from support.client.drivers import django_on, url


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)


@pytest.fixture(params=["psycopg", "psycopg2"])
def engine(request, database):
    engine = sa.create_engine(url(database, request.param))
    yield engine
    engine.dispose()


@pytest.fixture
def wrapper(database):
    with django_on(database) as wrapper:
        yield wrapper


def counts(conn):
    """Return the numbers of committed jobs and orders."""
    return live_jobs(conn), conn.execute("select count(*) from orders").fetchone()[0]


class TestSQLAlchemy:
    @pytest.mark.parametrize("fails", [False, True])
    def test_session(self, client, engine, conn, fails):
        Base.metadata.create_all(engine)
        try:
            with Session(engine) as session, session.begin():
                order = Order()
                session.add(order)
                session.flush()
                client.enqueue("q", {"order": order.id}, conn=session)
                assert counts(conn) == (0, 0)
                if fails:
                    raise ZeroDivisionError
        except ZeroDivisionError:
            pass
        assert counts(conn) == ((0, 0) if fails else (1, 1))

    def test_session_is_not_flushed(self, client, engine):
        Base.metadata.create_all(engine)
        with Session(engine) as session:
            session.add(order := Order())
            client.enqueue("q", conn=session)
            assert order in session.new
            assert session.in_transaction()

    def test_nested_transaction_contains_an_error(self, client, engine, conn):
        Base.metadata.create_all(engine)
        with Session(engine) as session, session.begin():
            session.add(Order())
            with pytest.raises(QueueNotFound), session.begin_nested():
                client.enqueue("no", conn=session)
            client.enqueue("q", conn=session)
        assert counts(conn) == (1, 1)

    def test_autocommit(self, client, engine, conn):
        Base.metadata.create_all(engine)
        with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as app_conn:
            client.enqueue("q", conn=app_conn)
            assert counts(conn) == (1, 0)

    def test_engine_events_fire(self, client, engine):
        statements = []
        event.listen(
            engine, "before_cursor_execute", lambda *arguments: statements.append(arguments[2])
        )
        with engine.connect() as app_conn:
            client.enqueue("q", conn=app_conn)
        assert ["enqueue" in one for one in statements] == [True]

    @pytest.mark.parametrize("driver", ["asyncpg", "psycopg"])
    def test_blocking_code_in_an_async_session(self, client, database, driver):
        async def main():
            engine = create_async_engine(url(database, driver))
            async with AsyncSession(engine) as session, session.begin():
                await session.run_sync(lambda inner: client.enqueue("q", conn=inner))
                assert client.count_jobs() == []
            await engine.dispose()

        asyncio.run(main())
        assert [one.count for one in client.count_jobs()] == [1]

    def test_other_databases_are_rejected(self, client):
        engine = sa.create_engine("sqlite://")
        with engine.connect() as app_conn, pytest.raises(TypeError, match="PostgreSQL, not sqlite"):
            client.enqueue("q", conn=app_conn)
        engine.dispose()


class TestDjango:
    @pytest.mark.parametrize("fails", [False, True])
    @pytest.mark.usefixtures("wrapper")
    def test_atomic(self, client, conn, fails):
        conn.execute("create table orders (id int)")
        try:
            with atomic():
                with connection.cursor() as cursor:
                    cursor.execute("insert into orders values (1)")
                client.enqueue("q", {"order": 1}, conn=connection)
                assert counts(conn) == (0, 0)
                if fails:
                    raise ZeroDivisionError
        except ZeroDivisionError:
            pass
        assert counts(conn) == ((0, 0) if fails else (1, 1))

    def test_inner_atomic_contains_an_error(self, client, wrapper):
        with atomic():
            client.enqueue("q", conn=wrapper)
            with pytest.raises(QueueNotFound), atomic():
                client.enqueue("no", conn=wrapper)
        assert [one.count for one in client.count_jobs()] == [1]

    def test_django_rejects_a_call_in_a_broken_transaction(self, client, wrapper):
        with atomic():
            transaction.set_rollback(True)
            with pytest.raises(transaction.TransactionManagementError):
                client.enqueue("q", conn=wrapper)
        assert client.count_jobs() == []

    def test_autocommit_outside_atomic(self, client, wrapper):
        client.enqueue("q", conn=wrapper)
        assert [one.count for one in client.count_jobs()] == [1]

    def test_on_psycopg2(self, client, database):
        """Django uses psycopg2 only if it cannot import psycopg 3."""
        code = (
            "import sys, psycopg\n"
            "sys.modules['psycopg'], saved = None, psycopg\n"
            "import django.db.backends.postgresql.base\n"
            "sys.modules['psycopg'] = saved\n"
            "from django.db import transaction\n"
            "from support.client.drivers import KINDS, django_on\n"
            "import psycopg2, pgq_sql\n"
            "with KINDS['django'](sys.argv[1]) as app:\n"
            "    app.conn.ensure_connection()\n"
            "    assert isinstance(app.conn.connection, psycopg2.extensions.connection)\n"
            "    app.call('enqueue', 'q', {'%s': 'ä'})\n"
            "    app.rollback()\n"
            "    app.call('enqueue', 'q', {'%s': 'ö'})\n"
            "    app.commit()\n"
            "    (job,) = app.call('claim', 'q', 'me')\n"
            "    assert job.payload == {'%s': 'ö'}, job\n"
            "    assert app.call('get_job', job.job_id).state == 'running'\n"
            "    try:\n"
            "        app.call('enqueue', 'no')\n"
            "    except pgq_sql.QueueNotFound as error:\n"
            "        assert isinstance(error.__cause__, django.db.utils.Error)\n"
            "        print(error.sqlstate, bool(error.detail), bool(error.hint))\n"
        )
        done = subprocess.run(
            [sys.executable, "-W", "error", "-c", code, database],
            capture_output=True,
            text=True,
            env={**os.environ, "PYTHONPATH": str(Path(__file__).parents[2])},
            check=False,
        )
        assert (done.returncode, done.stderr) == (0, "")
        assert done.stdout == "JQ001 True True\n"
        assert [one.count for one in client.count_jobs()] == [1]

    def test_other_databases_are_rejected(self, client):
        from django.db.backends.sqlite3.base import DatabaseWrapper

        for wrong in (DatabaseWrapper({"NAME": ":memory:"}), django.core.cache.cache):
            with pytest.raises(TypeError, match=r"PostgreSQL, not (sqlite|no database)"):
                client.enqueue("q", conn=wrong)


class TestPsycopg2:
    @pytest.mark.parametrize("fails", [False, True])
    def test_dict_cursor_factory(self, client, database, fails):
        app_conn = psycopg2.connect(database, cursor_factory=psycopg2.extras.RealDictCursor)
        try:
            with app_conn:
                client.enqueue("q", conn=app_conn)
                assert client.count_jobs() == []
                if fails:
                    raise ZeroDivisionError
        except ZeroDivisionError:
            pass
        app_conn.close()
        assert [one.count for one in client.count_jobs()] == ([] if fails else [1])


class TestAsyncpg:
    def test_custom_codecs_are_ignored(self, client, database):
        async def main():
            app_conn = await asyncpg.connect(database)
            for kind in ("jsonb", "timestamptz", "int8"):
                await app_conn.set_type_codec(
                    kind, encoder=repr, decoder=repr, schema="pg_catalog", format="text"
                )
            async with AsyncClient(database) as async_client, app_conn.transaction():
                enqueued = await async_client.enqueue("q", {"a": 1}, conn=app_conn)
                (found,) = await async_client.list_jobs(conn=app_conn)
                assert (found.job_id, found.payload) == (enqueued.job_id, {"a": 1})
            await app_conn.close()

        asyncio.run(main())
        (job,) = client.claim("q", "me")
        assert job.payload == {"a": 1}


class TestUnsupportedConn:
    def test_sync_client(self, client, database):
        async def main():
            engine = create_async_engine(url(database, "asyncpg"))
            wrong = [
                AsyncSession(engine),
                AsyncConnection(engine),
                await asyncpg.connect(database),
                await psycopg.AsyncConnection.connect(database),
                psycopg2.connect(database, async_=True),
                engine,
                engine.sync_engine,
                database,
                object(),
                Client,
            ]
            for conn in wrong:
                with pytest.raises(TypeError, match="conn must be a psycopg Connection or Cursor"):
                    client.enqueue("q", conn=conn)
            await wrong[2].close()
            await wrong[3].close()
            await engine.dispose()
            return wrong

        wrong = asyncio.run(main())
        psycopg2.extras.wait_select(wrong[4])
        wrong[4].close()

    def test_async_client(self, database, wrapper):
        engine = sa.create_engine(url(database, "psycopg2"))

        async def main():
            async with AsyncClient(database) as async_client:
                for conn in wrong:
                    with pytest.raises(TypeError, match="conn must be a psycopg AsyncConnection"):
                        await async_client.enqueue("q", conn=conn)

        with (
            Session(engine) as session,
            engine.connect() as conn,
            psycopg.connect(database) as plain,
        ):
            wrong = [session, conn, plain, plain.cursor(), wrapper, connection]
            wrong += [psycopg2.connect(database), engine, database, object()]
            asyncio.run(main())
            wrong[6].close()
        engine.dispose()


def test_optional_libraries_are_not_imported():
    code = (
        "import sys, pgq_sql\n"
        "from pgq_sql._db._caller_transaction import async_joined, joined\n"
        "for join in (joined, async_joined):\n"
        "    try:\n"
        "        join(object())\n"
        "    except TypeError:\n"
        "        pass\n"
        "print({'sqlalchemy', 'django', 'psycopg2', 'asyncpg'} & set(sys.modules))\n"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout == "set()\n"
