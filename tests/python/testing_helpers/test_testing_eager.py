"""`eager` runs the jobs of tasks when they are enqueued."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from contextvars import Context, copy_context
from datetime import timedelta
from types import SimpleNamespace

import psycopg
import pytest
import sqlalchemy as sa
from sqlalchemy.orm import Session

from pgq_sql import DeadLetter, JobFailed
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.testing import Runaway, Stalled, _eager, drain, eager

HOUR = timedelta(hours=1)


@pytest.fixture(autouse=True)
def enabled():
    with eager():
        yield


@pytest.fixture
def app(client):
    tasks, seen = Tasks(client), []
    task = tasks.task(queue="q", keep_done=HOUR, max_attempts=3, retry_delay=HOUR)

    @task
    def note(value: int) -> int:
        seen.append(value)
        return value

    @task
    async def async_note(value: int) -> None:
        await asyncio.sleep(0)
        seen.append(value)

    @task
    def fail() -> None:
        seen.append(current_job().attempt)
        raise ValueError("no stock")

    return SimpleNamespace(
        tasks=tasks, task=task, seen=seen, note=note, async_note=async_note, fail=fail
    )


@pytest.fixture(params=["sync", "async"])
def call(request):
    """Calls a method of a task, or its asyncio version."""

    def call(task, name, *args):
        if request.param == "sync":
            return getattr(task, name)(*args)
        return asyncio.run(getattr(task, f"async_{name}")(*args))

    return call


def test_every_kind_of_enqueue(app, client, call):
    client.create_queue("other")
    assert call(app.note, "enqueue", 1).result(0) == 1
    call(app.async_note, "enqueue", 2)
    call(app.note, "enqueue_many", [app.note.prepare(3), app.note.prepare(4)])
    assert app.seen == [1, 2, 3, 4]
    call(app.note.using(queue="other"), "enqueue", 5)
    call(app.note.using(children=[app.note.using(queue="other").prepare(6)]), "enqueue", 7)
    assert app.seen == [1, 2, 3, 4, 5, 6, 7]


def test_blocks_nest(app, client):
    with eager(False):
        assert app.note.enqueue(1).status() == "ready"
        with eager():
            app.note.enqueue(2)
        app.note.enqueue(3)
        assert app.seen == [1, 2]
    app.note.enqueue(4)
    assert app.seen == [1, 2, 3, 4]


def test_it_is_no_decorator(app):
    with pytest.raises(TypeError, match=r"not function; write eager\(\)"):
        eager(lambda: None)


def test_a_handlers_jobs_run_after_it(app, client, call):
    client.create_queue("other")
    client.create_queue("foreign")
    foreign = Tasks(client).task("foreign", queue="foreign")(lambda: app.seen.append("foreign"))

    @app.task
    def outer() -> None:
        with current_job().transaction() as conn:
            app.note.using(conn=conn).enqueue(1)
        app.note.using(queue="other").enqueue(2)
        foreign.enqueue()
        app.seen.append("outer")

    call(outer, "enqueue")
    assert app.seen == ["outer", 1, 2, "foreign"]


def test_a_handler_can_wait_for_a_result(app, call):
    @app.task
    def outer() -> int:
        return app.note.enqueue(1).result() + 1

    assert call(outer, "enqueue").result(0) == 2


def test_endless_enqueues_are_reported(app, monkeypatch):
    monkeypatch.setattr("pgq_sql.testing._inline.MAX_RUNS", 5)

    @app.task
    def again() -> None:
        again.enqueue()

    with pytest.raises(Runaway):
        again.enqueue()


def test_drains_and_workers_run_their_handlers_jobs(app, client):
    @app.task
    def outer() -> None:
        app.note.enqueue(1)

    client.enqueue("q", {}, headers={"task": "outer"})
    assert drain(client, app.tasks).acked == 2
    client.enqueue("q", {}, headers={"task": "outer"})
    assert app.tasks.worker().run(until_idle=True).acked == 2


def test_delays_and_retries_wait(app, call):
    jobs = call(app.note.using(delay=HOUR), "enqueue", 7), call(app.fail, "enqueue")
    assert ([job.status() for job in jobs], app.seen) == (["scheduled"] * 2, [1])


def test_with_scheduled(app, call):
    with eager(with_scheduled=True):
        call(app.note.using(delay=HOUR), "enqueue", 7)
        job = call(app.fail, "enqueue")
    assert app.seen == [7, 1, 2, 3]
    with pytest.raises(JobFailed, match="no stock"):
        job.result(0)


def test_reraise(app, call):
    with eager(reraise=True):
        with pytest.raises(ValueError, match="no stock"):
            call(app.fail, "enqueue")
        assert call(app.note, "enqueue", 7).status() == "done"


def test_reraise_ignores_the_retry_of_an_earlier_job(app, client, call):
    with eager(reraise=True):
        with pytest.raises(ValueError, match="no stock"):
            call(app.fail, "enqueue")
        client.promote(1)
        call(app.note, "enqueue", 7)
    assert sorted(app.seen) == [1, 2, 7]


def test_reraise_follows_the_retries_and_the_follow_up_job(app, call):
    hook = app.tasks.task("hook", queue="q")(lambda failure: app.seen.append(failure["task"]))
    with eager(with_scheduled=True, reraise=True), pytest.raises(ValueError, match="no stock"):
        call(app.fail.using(on_failure=hook), "enqueue")
    assert app.seen == [1, 2, 3, "fail"]


def test_reraise_ignores_an_outcome(app):
    @app.task
    def reject() -> None:
        raise DeadLetter("no stock")

    with eager(reraise=True):
        assert reject.enqueue().status() == "dead"


def test_a_lifespan_surrounds_each_drain_and_may_enqueue(client):
    @contextmanager
    def lifespan():
        note.enqueue("start")
        yield
        seen.append("end")

    tasks, seen = Tasks(client, lifespan=lifespan), []
    note = tasks.task("note", queue="q")(lambda value: seen.append(value))
    note.enqueue(1)
    assert seen == [1, "start", "end"]


@pytest.mark.parametrize("library", ["psycopg", "sqlalchemy"])
@pytest.mark.parametrize("given", [True, False], ids=["conn", "default"])
def test_jobs_run_in_the_open_transaction(client, database, library, given, call):
    if library == "psycopg":
        conn = psycopg.connect(database)
    else:
        url = database.replace("postgresql:", "postgresql+psycopg:")
        conn = Session(sa.create_engine(url, poolclass=sa.NullPool))
    with conn:
        tasks, seen = Tasks(client, conn=None if given else lambda: conn), []

        @tasks.task(queue="q", keep_done=HOUR)
        def count(n: int) -> None:
            seen.append(n)
            if n:
                count.enqueue(n - 1)

        count.using(conn=conn).enqueue(1) if given else call(count, "enqueue", 1)
        assert seen == [1, 0]
        assert [client.get_job(one, conn=conn).state for one in (1, 2)] == ["done"] * 2
        conn.rollback()
    assert [client.get_job(one) for one in (1, 2)] == [None] * 2


def test_concurrent_coroutines_in_an_async_transaction(app, client, database):
    async def enqueue(conn, value):
        await app.async_note.using(conn=conn).async_enqueue(value)
        assert value in app.seen

    async def main():
        async with await psycopg.AsyncConnection.connect(database) as conn:
            await asyncio.gather(*(enqueue(conn, value) for value in range(4)))
            await conn.rollback()

    asyncio.run(main())
    assert (sorted(app.seen), client.get_job(1)) == ([0, 1, 2, 3], None)


def test_each_thread_runs_its_job_in_its_own_transaction(app, client, database):
    whose = app.tasks.task("whose", queue="q", keep_done=HOUR)(lambda: threading.get_ident())

    def enqueue(n):
        with psycopg.connect(database) as conn:
            job = whose.using(conn=conn if n % 2 else None).enqueue()
        return job, threading.get_ident()

    with ThreadPoolExecutor(4) as threads:
        jobs, idents = zip(*threads.map(enqueue, range(8)), strict=True)
    # During another thread's enqueue, `result` would use that thread's connection.
    assert tuple(job.result(0) for job in jobs) == idents


def test_a_thread_for_which_a_task_waits(app, monkeypatch):
    monkeypatch.setattr(_eager, "STALL_AFTER", 0)

    def enqueue():
        try:
            app.note.enqueue(1)
        except Stalled as error:
            app.seen.append("copy_context" in str(error) and "stalled")

    @app.task
    def outer() -> None:
        for context in (Context(), copy_context()):
            thread = threading.Thread(target=context.run, args=[enqueue])
            thread.start()
            thread.join()

    outer.enqueue()
    assert app.seen == ["stalled", 1]
