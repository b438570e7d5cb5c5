"""A lifespan runs once around the tasks of each process, and they get its value."""

import asyncio
import inspect
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, contextmanager, nullcontext
from contextvars import ContextVar
from typing import Generic, TypeVar, get_origin, get_type_hints

import pytest

from pgq_sql import AsyncClient, AsyncWorker, Client, InvalidState, Worker
from pgq_sql.tasks import Tasks
from pgq_sql.tasks._options import WorkerOptions
from pgq_sql.testing import async_drain, drain, drain_on_wait
from support.apps import lifespan_app as app
from support.postgres.servers import wait_until

WAYS = ["drain", "async_drain", "worker", "async_worker", "child", "async_child"]


@pytest.fixture
def events(tmp_path, monkeypatch):
    """A function that returns the events of each process."""
    (path := tmp_path / "events").touch()
    monkeypatch.setenv("LIFESPAN_EVENTS", str(path))

    def read():
        found = {}
        for pid, event in map(str.split, path.read_text().splitlines()):
            found.setdefault(int(pid), []).append(event)
        return found

    return read


@pytest.fixture(params=["sync_tasks", "async_tasks"])
def tasks(request, client):
    """Tasks of each kind of lifespan, with a job of a sync task and one of an async task."""
    tasks = getattr(app, request.param)
    for name in ("plain", "coroutine"):
        client.enqueue("q", {}, headers={"task": name})
    with tasks.bind(client):
        yield tasks


def run(way, tasks, client, database, **options):
    options |= {"processes": 1} if "child" in way else {"concurrency": 1}

    async def in_loop():
        async with AsyncClient(database) as async_client:
            if way == "async_drain":
                return await async_drain(async_client, tasks, reraise=True)
            with tasks.bind(async_client):
                return await tasks.async_worker(**options).run(until_idle=True)

    if way.startswith("async"):
        return asyncio.run(in_loop())
    if way == "drain":
        return drain(client, tasks, reraise=True)
    return tasks.worker(**options).run(until_idle=True)


@pytest.mark.parametrize("way", WAYS)
def test_the_lifespan_surrounds_the_tasks(way, tasks, client, database, events):
    assert run(way, tasks, client, database).acked == 2
    ((pid, seen),) = events().items()
    assert seen == ["start", "plain", "coroutine", "stop"]
    assert (pid != os.getpid()) == ("child" in way)
    with pytest.raises(InvalidState, match="the lifespan is not running"):
        tasks.state()


def test_each_child_has_its_own_run(tasks, client, database, events):
    run("child", tasks, client, database, max_jobs_per_process=1)
    assert list(events().values())[:2] == [["start", one, "stop"] for one in ("plain", "coroutine")]


@pytest.mark.parametrize("way", WAYS)
def test_a_failed_start_claims_no_job(way, tasks, client, database, conn, events, monkeypatch):
    monkeypatch.setenv("LIFESPAN_FAILS", "start")
    with pytest.raises(InvalidState, match="at start-up: OSError: no mail server") as caught:
        run(way, tasks, client, database)
    assert "child" in way or isinstance(caught.value.__cause__, OSError)
    assert not caught.value.hint
    assert list(events().values()) == [["start"]]
    assert conn.execute("select attempt from pgq_sql.jobs").fetchall() == [(0,), (0,)]


@pytest.mark.parametrize("way", WAYS)
def test_a_failed_shutdown_is_reported(way, tasks, client, database, events, monkeypatch, caplog):
    monkeypatch.setenv("LIFESPAN_FAILS", "stop")
    message = "the lifespan failed at shutdown: OSError"
    with nullcontext() if "child" in way else pytest.raises(InvalidState, match=message):
        run(way, tasks, client, database)
    assert "drain" in way or message in caplog.text
    assert list(events().values()) == [["start", "plain", "coroutine", "stop"]]


@pytest.mark.parametrize("way", ["child", "async_child"])
def test_a_failure_in_an_idle_child_fails_no_job(way, client, database, events, caplog):
    tasks = app.failing_tasks

    def enqueue_after_the_failure(worker):
        try:
            wait_until(lambda: "the lifespan failed while the worker ran" in caplog.text, 30)
            client.enqueue("q", {}, headers={"task": "plain"}, max_attempts=1)
            wait_until(lambda: any("plain" in seen for seen in events().values()), 30)
        finally:
            worker.stop()

    async def in_loop():
        async with AsyncClient(database) as async_client:
            with tasks.bind(async_client):
                pool.submit(enqueue_after_the_failure, worker := tasks.async_worker(processes=1))
                return await worker.run()

    with ThreadPoolExecutor() as pool, tasks.bind(client):
        if way == "child":
            pool.submit(enqueue_after_the_failure, worker := tasks.worker(processes=1))
        report = worker.run() if way == "child" else asyncio.run(in_loop())
    assert (report.acked, report.dead) == (1, 0)
    assert list(events().values()) == [["start", "stop"], ["start", "plain", "stop"]]


def test_the_users_in_a_process_share_one_run(tasks, client, events):
    with drain_on_wait(client, tasks):
        assert tasks.worker(concurrency=1).run(until_idle=True).acked == 2
        assert events() == {os.getpid(): ["start", "plain", "coroutine"]}
    assert events() == {os.getpid(): ["start", "plain", "coroutine", "stop"]}


def test_each_event_loop_has_its_own_run(client, database, events):
    tasks = app.async_tasks
    with tasks.bind(client), drain_on_wait(client, tasks):
        for way in ("async_drain", "drain"):
            client.enqueue("q", {}, headers={"task": "coroutine"})
            assert run(way, tasks, client, database).acked == 1
    assert events() == {os.getpid(): ["start", "start", "coroutine", "stop", "coroutine", "stop"]}


def test_shutdown_runs_after_an_exception_and_in_the_context_of_the_start(client):
    variable, seen = ContextVar("variable"), []

    @contextmanager
    def lifespan(given):
        token = variable.set(1)
        yield given
        variable.reset(token)
        seen.append("stop")

    tasks = Tasks(client, lifespan=lifespan)

    @tasks.task(queue="q")
    def fail():
        with ThreadPoolExecutor() as pool:
            seen.append(pool.submit(tasks.state).result())
        raise KeyError

    fail.enqueue()
    with pytest.raises(KeyError):
        drain(client, tasks, reraise=True)
    assert seen == [tasks, "stop"]


def test_a_lifespan_that_fails_later_stops_the_worker(client):
    async def watch(broken):
        await broken.wait()
        raise OSError

    @asynccontextmanager
    async def lifespan():
        async with asyncio.TaskGroup() as group:
            group.create_task(watch(broken := asyncio.Event()))
            yield broken

    tasks = Tasks(client, lifespan=lifespan)

    @tasks.task(queue="q")
    async def break_it():
        tasks.state().set()

    break_it.enqueue()
    with pytest.raises(InvalidState, match=r"while the worker ran: ExceptionGroup.*: OSError$"):
        tasks.worker().run()


def test_cancelling_a_worker_cancels_the_start(database):
    async def main():
        began, cancelled = asyncio.Event(), asyncio.Event()

        @asynccontextmanager
        async def lifespan():
            began.set()
            try:
                yield await asyncio.Future()
            finally:
                cancelled.set()

        async with AsyncClient(database) as client:
            tasks = Tasks(client, lifespan=lifespan)
            tasks.task("nothing")(lambda: None)
            worker = asyncio.create_task(tasks.async_worker().run())
            await began.wait()
            worker.cancel()
            with pytest.raises(asyncio.CancelledError):
                await worker
            await asyncio.wait_for(cancelled.wait(), 30)

    asyncio.run(main())


def test_a_wrong_lifespan_is_explained(client):
    for message, lifespan in {
        "without calling it": app.sync_lifespan(),
        "@contextlib.contextmanager": app.sync_lifespan.__wrapped__,
        "@contextlib.asynccontextmanager": app.async_lifespan.__wrapped__,
        "not str": "app.lifespan",
    }.items():
        with pytest.raises(TypeError, match=message):
            Tasks(client, lifespan=lifespan)
    tasks = Tasks(client, lifespan=dict)
    tasks.task("nothing", queue="q")(lambda: None)
    with pytest.raises(InvalidState, match="must return a context manager, not dict"):
        drain(client, tasks)
    with pytest.raises(InvalidState, match="the tasks have no lifespan"):
        Tasks(client).state()


def test_a_type_argument_does_not_change_the_application():
    assert Tasks[int](Client())._module == __name__


@pytest.mark.parametrize("kind", [Worker, AsyncWorker])
def test_the_typed_options_are_those_of_the_workers(kind):
    hints, parameters = get_type_hints(kind.__init__), inspect.signature(kind).parameters.values()
    keywords = {one.name: hints[one.name] for one in parameters if one.kind is one.KEYWORD_ONLY}
    assert get_type_hints(WorkerOptions) == keywords


def test_a_generic_subclass_may_list_its_bases_in_any_order():
    kind = TypeVar("kind")

    class First(Generic[kind], Tasks): ...

    class Last(Tasks, Generic[kind]): ...

    assert [get_origin(one[int]) for one in (First, Last, Tasks)] == [First, Last, Tasks]
