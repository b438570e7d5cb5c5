"""Runs the FastAPI example and the application of the guide to Flask."""

import asyncio
import importlib
import logging
import os
import shutil
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager

import psycopg
import pytest
from psycopg import sql
from starlette.testclient import TestClient

from pgq_sql import AsyncWorker, VersionMismatch
from pgq_sql.testing import eager
from support.install.install_methods import NEWEST
from support.pages import code, queue_statements, set_clock, write_files
from support.postgres.servers import ROOT, wait_until
from support.worker.resources import WAIT_TIMEOUT, files, threads
from support.worker.workers import kill

FASTAPI, FLASK = ROOT / "examples/fastapi", "docs/howto/flask.md"
ORDER = "/orders?email=ada@example.com"
STATUS = "/orders/1/receipt?email=ada@example.com"
TABLE = "create table orders (id serial primary key, email text, receipt text, job_id bigint)"
QUEUES = ";".join(queue_statements("examples/fastapi/migrations/versions/install_queue.py"))


class Tasks:
    """Wraps a lifespan and records the tasks that it leaves running."""

    def __init__(self, lifespan):
        self._lifespan = lifespan
        self.left = None

    @asynccontextmanager
    async def __call__(self, app):
        before = asyncio.all_tasks()
        async with self._lifespan(app) as state:
            yield state
        # The test client starts tasks of its own.
        left = {task.get_name() for task in asyncio.all_tasks() - before}
        self.left = {name for name in left if not name.startswith("anyio.")}


def mailed(conn):
    rows = conn.execute("select id from orders where mailed order by id").fetchall()
    return [number for (number,) in rows]


def sent(conn):
    rows = conn.execute("select id from orders where receipt = 'sent' order by id").fetchall()
    return [number for (number,) in rows]


def count(conn, table):
    row = conn.execute(f"select count(*) from {table}".encode()).fetchone()
    assert row is not None
    return row[0]


def cancel_behind_lock(request, observer):
    """Cancel the job once its task waits for the order that `request` has locked, and commit."""
    waiting = "select from pg_stat_activity where %s = any(pg_blocking_pids(pid))"
    with request:
        pid = request.info.backend_pid
        wait_until(lambda: observer.execute(waiting, [pid]).fetchall(), WAIT_TIMEOUT)
        request.execute("set local lock_timeout = '1ms'")  # the task must not have locked its job
        request.execute("select pgq_sql.cancel(job_id) from pgq_sql.jobs")


class TestFastApi:
    @pytest.fixture
    def shop(self, conn):
        """A connection to a database with the application's table and queues."""
        conn.execute(TABLE)
        conn.execute(QUEUES)
        return conn

    @pytest.fixture
    def app(self, database, tmp_path, monkeypatch):
        """The module of the application."""
        shutil.copytree(FASTAPI, tmp_path, dirs_exist_ok=True)
        monkeypatch.syspath_prepend(tmp_path)
        monkeypatch.setenv("PGQ_DSN", database)
        module = importlib.import_module("app")
        yield module
        asyncio.run(module.client.close())
        for name in ("app", "jobs", "models"):
            del sys.modules[name]

    def test_a_request_and_its_job(self, app, shop, caplog):
        before = files()
        tasks = app.app.router.lifespan_context = Tasks(app.app.router.lifespan_context)
        with TestClient(app.app) as browser:
            assert browser.get("/healthz").json() == {"schema": NEWEST}
            responses = [browser.post(ORDER) for _ in range(5)]
            assert [response.json() for response in responses] == [
                {"order": n + 1} for n in range(5)
            ]
            wait_until(lambda: sent(shop) == [1, 2, 3, 4, 5], WAIT_TIMEOUT)
        asyncio.run(app.client.close())
        assert tasks.left == set()
        wait_until(lambda: threads() == [], WAIT_TIMEOUT)  # the progress thread ends when idle
        assert {fd: name for fd, name in files().items() if before.get(fd) != name} == {}
        assert [one for one in caplog.records if one.levelno >= logging.WARNING] == []
        assert count(shop, "pgq_sql.jobs") == 0

    def test_only_the_owner_sees_the_status_until_the_history_expires(self, app, shop):
        with TestClient(app.app) as browser:
            browser.post(ORDER)
            wait_until(lambda: sent(shop) == [1], WAIT_TIMEOUT)
            assert browser.get(STATUS).json()["result"] == "receipt for order 1"
            assert browser.get(STATUS.replace("ada", "eve")).status_code == 404
            assert browser.get(STATUS.replace("1", "2")).status_code == 404
            set_clock(shop, "clock_timestamp()", 8 * 86400)
            assert browser.get(STATUS).status_code == 410

    def test_a_request_that_fails_enqueues_nothing(self, app, shop):
        shop.execute("alter table orders add unique (email) deferrable initially deferred")
        # The request fails at its commit.
        shop.execute("insert into orders values (0, 'ada@example.com', 'sent')")
        with TestClient(app.app, raise_server_exceptions=False) as browser:
            assert browser.post(ORDER).status_code == 500
        assert count(shop, "orders") == 1
        assert shop.execute("select from pgq_sql.all_jobs").fetchall() == []

    def test_a_request_updates_the_order_and_cancels_its_job(self, app, shop, database):
        shop.execute("insert into orders values (1, 'ada@example.com', 'pending')")
        with TestClient(app.app) as browser, psycopg.connect(database) as request:
            request.execute("update orders set email = 'eve@example.com'")
            browser.portal.call(app.send_receipt.async_enqueue, 1)
            cancel_behind_lock(request, shop)
        assert shop.execute("table orders").fetchall() == [(1, "eve@example.com", "pending", None)]

    def test_no_transaction_waits_for_the_mail(self, app, shop, monkeypatch):
        async def send_mail(*_):
            # A lock of the task would fail the attempt.
            with psycopg.connect(os.environ["PGQ_DSN"]) as other:
                other.execute("lock table orders nowait")

        monkeypatch.setattr("jobs.send_mail", send_mail)
        with TestClient(app.app) as http:
            http.post(ORDER)
            wait_until(lambda: sent(shop) == [1], WAIT_TIMEOUT)

    def test_shutdown_waits_for_running_jobs(self, app, shop, monkeypatch):
        started, stopping = threading.Event(), threading.Event()
        stop = AsyncWorker.stop

        @app.tasks.task(queue="mails")
        async def slow(order_id: int) -> str:
            started.set()
            await asyncio.to_thread(stopping.wait, WAIT_TIMEOUT)
            return await send(order_id)

        def stop_and_signal(worker, **options):
            stop(worker, **options)
            stopping.set()

        send = app.send_receipt
        monkeypatch.setattr(app, "send_receipt", slow)
        monkeypatch.setattr(AsyncWorker, "stop", stop_and_signal)
        with TestClient(app.app) as browser:
            browser.post(ORDER)
            assert started.wait(WAIT_TIMEOUT)
            assert sent(shop) == []
        assert sent(shop) == [1]

    def test_database_outage(self, app, shop, server):
        name = sql.Identifier(shop.info.dbname)
        allow = sql.SQL("alter database {} with allow_connections {}")
        with server.admin() as admin, TestClient(app.app) as browser:
            assert browser.get("/healthz").status_code == 200
            # Reject new connections and terminate the existing ones.
            admin.execute(allow.format(name, False))
            kill(shop)
            wait_until(lambda: browser.get("/healthz").status_code == 503, WAIT_TIMEOUT)
            assert browser.get("/healthz").json() == {"detail": "OperationalError"}
            assert browser.get("/livez").status_code == 200
            admin.execute(allow.format(name, True))
            wait_until(lambda: browser.get("/healthz").status_code == 200, WAIT_TIMEOUT)
            browser.post(ORDER)
            wait_until(lambda: sent(shop) == [1], WAIT_TIMEOUT)

    def test_missing_schema_is_reported(self, app, conn):
        conn.execute("drop schema pgq_sql cascade")
        with pytest.raises(VersionMismatch), TestClient(app.app) as browser:  # noqa: PT012
            wait_until(lambda: browser.get("/healthz").status_code == 503, WAIT_TIMEOUT)
            wait_until(lambda: "ended" in browser.get("/healthz").json()["detail"], WAIT_TIMEOUT)
            liveness = browser.get("/livez")
        assert liveness.status_code == 503

    def test_the_worker_creates_the_queues(self, app, conn):
        conn.execute(TABLE)
        with TestClient(app.app, raise_server_exceptions=False) as browser:
            wait_until(lambda: browser.post(ORDER).status_code == 201, WAIT_TIMEOUT)
            assert count(conn, "orders") == 1
            wait_until(lambda: len(sent(conn)) == 1, WAIT_TIMEOUT)


class TestFlask:
    @pytest.fixture
    def shop(self, conn):
        """A connection to a database with the application's table and queue."""
        conn.execute(code(FLASK, "sql"))
        return conn

    @pytest.fixture
    def module(self, database, tmp_path, monkeypatch):
        pytest.importorskip("flask_sqlalchemy")
        write_files(FLASK, tmp_path)
        monkeypatch.syspath_prepend(tmp_path)
        monkeypatch.setenv("PGQ_DSN", database)
        module = importlib.import_module("shop")
        with module.client:
            yield module
        with module.app.app_context():
            module.db.engine.dispose()
        del sys.modules["shop"]

    @pytest.mark.parametrize("processes", [None, pytest.param(1, marks=pytest.mark.lab)])
    def test_a_request_and_its_job(self, module, shop, processes):
        for total in (1, 2):
            assert module.app.test_client().post("/orders", json={"total": total}).json == {
                "order": total
            }
        assert module.tasks.worker(processes=processes).run(until_idle=True).acked == 2
        assert mailed(shop) == [1, 2]

    @pytest.mark.parametrize("fails", [False, True])
    def test_a_follow_up_job_is_kept_if_its_task_succeeds(self, module, shop, fails):
        @module.tasks.task(queue="emails", max_attempts=1)
        def take_order() -> None:
            module.db.session.add(new := module.Order(total=1))
            module.db.session.flush()
            module.send.enqueue(new.id)
            if fails:
                raise ConnectionError

        take_order.using(autocommit=True).enqueue()

        assert module.tasks.worker().run(until_idle=True).acked == (0 if fails else 2)
        assert mailed(shop) == ([] if fails else [1])

    def test_a_request_updates_the_order_and_cancels_its_job(self, module, shop, database):
        module.app.test_client().post("/orders", json={"total": 1})
        with ThreadPoolExecutor() as pool, psycopg.connect(database) as request:
            request.execute("update orders set total = 2")
            running = pool.submit(module.tasks.worker().run, until_idle=True)
            cancel_behind_lock(request, shop)
        assert (running.result().acked, mailed(shop)) == (0, [])

    def test_eager_mode(self, module, shop):
        @module.tasks.task(queue="emails", max_attempts=1)
        def take_order(fails: bool) -> None:
            module.db.session.add(new := module.Order(total=1))
            module.db.session.flush()
            module.send.enqueue(new.id)
            if fails:
                raise ConnectionError

        module.app.testing = True
        with eager(reraise=True):
            assert module.app.test_client().post("/orders", json={"total": 1}).json == {"order": 1}
            assert mailed(shop) == [1]
            with module.app.app_context():
                take_order.enqueue(fails=False)
                with pytest.raises(ConnectionError):
                    take_order.enqueue(fails=True)
                module.db.session.commit()
            take_order.using(autocommit=True).enqueue(fails=False)
        assert (mailed(shop), count(shop, "orders")) == ([1, 2, 4], 3)
        assert count(shop, "pgq_sql.jobs") == 0

    def test_a_request_that_does_not_commit_enqueues_nothing(self, module, shop):
        with module.app.test_request_context():
            job = module.send.enqueue(1)
            assert module.client.get_job(job.job_id, conn=module.db.session)
        assert count(shop, "pgq_sql.jobs") == 0
