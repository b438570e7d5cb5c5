"""The worker interrupts the handler in a child, and lets the job run again only after its end."""

import asyncio
import logging
import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import psycopg
import pytest

from pgq_sql import AsyncClient, AsyncWorker, BatchConsumer, Consumer, Worker
from support.apps import interrupted_app as app
from support.commands.forked import start_module
from support.postgres.servers import wait_until
from support.worker.workers import (
    SECOND,
    WAIT_TIMEOUT,
    messages,
    running,
    set_timings,
    states,
    steal,
)

QUEUE_OPTIONS = {"max_attempts": 1, "retry_delay": 0 * SECOND, "keep_done": 600 * SECOND}


@pytest.fixture(autouse=True)
def environment(monkeypatch, client, conn, database):
    monkeypatch.setenv("PGQ_DSN", database)
    conn.execute("create table events (id serial, pid int, event text)")
    conn.execute("create table account as select 0 as charges")


def events(conn):
    return [one for (one,) in conn.execute("select event from events order by id")]


def waiting(conn):
    return conn.execute(
        "select from pg_stat_activity"
        " where datname = current_database() and wait_event_type = 'Lock'"
    ).rowcount


@contextmanager
def never_charged(conn):
    """Lock the account during the block, at whose end no statement may be waiting for it."""
    with psycopg.connect(os.environ["PGQ_DSN"]) as blocker:
        blocker.execute("select from account for update")
        yield
        assert not waiting(conn)
    assert conn.execute("select charges from account").fetchone() == (0,)


@contextmanager
def serving(client, handler, **options):
    if not asyncio.iscoroutinefunction(getattr(handler, "handler", handler)):
        with running(worker := Worker(client, {"q": handler}, processes=1, **options)):
            yield worker
        return
    worker = AsyncWorker(AsyncClient(), {"q": handler}, processes=1, **options)
    with ThreadPoolExecutor(1) as executor:
        future = executor.submit(asyncio.run, worker.run())
        try:
            yield worker
        finally:
            worker.stop()
            future.result(WAIT_TIMEOUT)


@pytest.mark.parametrize(
    "handler",
    [
        app.with_psycopg,
        app.coroutine,
        pytest.param(app.with_sqlalchemy, marks=pytest.mark.lab),
        pytest.param(app.with_django, marks=pytest.mark.lab),
        pytest.param(app.in_transaction, marks=pytest.mark.lab),
        pytest.param(app.swallowing, marks=pytest.mark.lab),
        pytest.param(app.blocking_coroutine, marks=pytest.mark.lab),
    ],
)
def test_the_end_of_a_drain_cancels_the_statement(client, conn, caplog, monkeypatch, handler):
    set_timings(monkeypatch, child_grace=6)
    client.enqueue("q")
    with never_charged(conn), serving(client, handler, drain_timeout=0 * SECOND):
        wait_until(lambda: waiting(conn), WAIT_TIMEOUT)
    assert events(conn) == ["start", "finally"]
    assert states(conn) == [("ready", 0)]
    assert messages(caplog.records, logging.ERROR) == []


def test_a_timeout_interrupts_a_batch(client, conn):
    client.enqueue_many("q", [1, 2])
    consumer = BatchConsumer(app.with_psycopg, timeout=2 * SECOND)
    with never_charged(conn):
        assert Worker(client, {"q": consumer}, processes=1).run(until_idle=True).dead == 2
    assert events(conn) == ["start", "finally"]
    errors = conn.execute("select error from pgq_sql.dead_jobs").fetchall()
    assert all(error.endswith("the handler timed out after 2 s") for (error,) in errors)


@pytest.mark.parametrize("end", ["cancel", pytest.param("steal", marks=pytest.mark.lab)])
def test_a_lost_job_is_interrupted_and_its_child_is_replaced(client, conn, end):
    job_id = client.enqueue("q", max_attempts=2).job_id
    with (
        never_charged(conn),
        serving(client, app.with_psycopg, drain_timeout=0 * SECOND, renew_interval=SECOND / 10),
    ):
        wait_until(lambda: waiting(conn), WAIT_TIMEOUT)
        client.cancel(job_id) if end == "cancel" else steal(client, client.get_job(job_id))
        client.enqueue("q")
        wait_until(lambda: events(conn) == ["start", "finally", "start"], WAIT_TIMEOUT)
    assert conn.execute("select count(distinct pid) from events").fetchone() == (2,)


@pytest.mark.lab
def test_max_run_time_cancels_the_statement(client, conn):
    client.enqueue("q", max_run_time=2 * SECOND)
    with never_charged(conn), serving(client, app.with_psycopg):
        wait_until(lambda: events(conn) == ["start", "finally"], WAIT_TIMEOUT)


@pytest.mark.lab
def test_a_coroutine_is_cancelled(client, conn):
    client.enqueue("q")
    with serving(client, Consumer(app.cancelled, timeout=2 * SECOND)) as worker:
        wait_until(lambda: worker.report.dead, WAIT_TIMEOUT)
        assert events(conn) == ["start", "cancelled"]


def test_the_retry_waits_for_the_exit_of_the_child(client, conn, monkeypatch):
    set_timings(monkeypatch, child_grace=WAIT_TIMEOUT)
    client.enqueue("q", max_attempts=2)
    consumer = Consumer(app.slow_to_exit, timeout=2 * SECOND)
    with running(worker := Worker(client, {"q": consumer}, processes=2)):
        wait_until(lambda: worker.report.acked, WAIT_TIMEOUT)
    assert events(conn) == ["start", "exit", "start"]


@pytest.mark.lab
@pytest.mark.parametrize("handler", [app.never_ending, app.in_c_code])
def test_a_child_that_does_not_end_is_killed_before_the_retry(client, conn, caplog, handler):
    client.enqueue("q", max_attempts=2)
    client.alter_queue("q", retry_delay=600 * SECOND)
    with serving(client, Consumer(handler, timeout=2 * SECOND)) as worker:
        wait_until(lambda: worker.report.retried, WAIT_TIMEOUT)
        with pytest.raises(ProcessLookupError):
            os.kill(conn.execute("select pid from events").fetchone()[0], 0)
        assert worker.health().live
    assert messages(caplog.records, logging.ERROR) == []


@pytest.mark.lab
def test_a_drain_releases_the_job_of_a_killed_child_within_five_seconds(client, conn):
    client.enqueue("q")
    with serving(client, app.never_ending, drain_timeout=0 * SECOND):
        wait_until(lambda: events(conn), WAIT_TIMEOUT)
        stopped_at = time.monotonic()
    assert time.monotonic() - stopped_at < 5
    assert states(conn) == [("ready", 0)]


@pytest.mark.lab
def test_an_interruption_keeps_the_handlers_own_ack(client, conn):
    client.enqueue("q")
    consumer = Consumer(app.after_ack, timeout=2 * SECOND)
    with never_charged(conn):
        report = Worker(client, {"q": consumer}, processes=1).run(until_idle=True)
    assert (report.acked, report.dead, report.lost) == (1, 0, 0)


@pytest.mark.lab
def test_an_interruption_leaves_the_channels_intact(client, caplog, monkeypatch):
    set_timings(monkeypatch, child_grace=WAIT_TIMEOUT)
    client.enqueue_many("q", range(5))
    consumer = Consumer(app.chatty, timeout=SECOND / 2)
    assert Worker(client, {"q": consumer}, processes=1).run(until_idle=True).dead == 5
    assert caplog.messages.count("last words") == 5


TASKS = """
from contextlib import contextmanager
from datetime import timedelta
from pgq_sql import AsyncClient, Client
from pgq_sql.celery import App, Task
from pgq_sql.tasks import Tasks
from support.apps import interrupted_app

@contextmanager
def lifespan():
    yield
    interrupted_app.note("end of lifespan")

tasks = Tasks(Client(), lifespan=lifespan)

@tasks.task("coroutine", queue="q", timeout=timedelta(seconds=2))
async def coroutine() -> None:
    await interrupted_app.coroutine()

async_tasks = Tasks(AsyncClient(), lifespan=lifespan)

@async_tasks.task("sync", queue="q", timeout=timedelta(seconds=2))
def sync() -> None:
    interrupted_app.with_psycopg()

class WithHook(Task):
    def after_return(self, *_):
        interrupted_app.note("hook")

@App(tasks).task(name="celery", queue="q", time_limit=2, base=WithHook)
def charge():
    interrupted_app.with_psycopg()
"""


@pytest.mark.lab
@pytest.mark.parametrize(
    ("registry", "task"), [("tasks", "coroutine"), ("tasks", "celery"), ("async_tasks", "sync")]
)
def test_the_time_limit_of_a_task(client, conn, tmp_path, registry, task):
    (tmp_path / "shop.py").write_text(TASKS)
    client.enqueue("q", {}, headers={"task": task})
    arguments = ["worker", f"shop:{registry}", "--processes=1"]
    with (
        never_charged(conn),
        start_module("pgq_sql", arguments, tmp_path, cwd=tmp_path, env=dict(os.environ)),
    ):
        wait_until(lambda: conn.execute("select from pgq_sql.dead_jobs").rowcount, WAIT_TIMEOUT)
        assert events(conn) == ["start", "finally", "end of lifespan"]


SYNC_TASK = """
import asyncio
from contextlib import asynccontextmanager
from pgq_sql import AsyncClient
from pgq_sql.tasks import Tasks

loops = []

@asynccontextmanager
async def lifespan():
    loops.append(asyncio.get_running_loop())
    yield

tasks = Tasks(AsyncClient(), lifespan=lifespan)

@tasks.task("sync", queue="q")
def sync() -> None:
    asyncio.run(asyncio.sleep(0))
    asyncio.run_coroutine_threadsafe(asyncio.sleep(0), loops[0]).result()

@tasks.task("coroutine", queue="q")
async def coroutine() -> None:
    assert asyncio.get_running_loop() is loops[0]
"""


@pytest.mark.lab
def test_a_sync_task_of_an_async_worker_can_use_event_loops(client, conn, tmp_path):
    (tmp_path / "shop.py").write_text(SYNC_TASK)
    jobs = [client.enqueue("q", {}, headers={"task": task}) for task in ["sync", "coroutine"] * 2]
    arguments = ["worker", "shop:tasks", "--processes=1"]
    with start_module("pgq_sql", arguments, tmp_path, cwd=tmp_path, env=dict(os.environ)):
        wait_until(lambda: not states(conn), WAIT_TIMEOUT)
    assert [client.get_job(job.job_id).state for job in jobs] == ["done"] * 4
    assert "ERROR" not in (tmp_path / "stderr").read_text()
