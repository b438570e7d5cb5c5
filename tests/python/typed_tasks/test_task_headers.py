"""`Tasks(headers=function)` adds the caller's context to the jobs of every kind of enqueue."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar
from threading import Barrier

import pytest
from opentelemetry.sdk.trace import TracerProvider

from pgq_sql import DeadLetter, InvalidArgument
from pgq_sql.tasks import Failure, Tasks, current_job
from pgq_sql.testing import drain
from pgq_sql.tracing import TracedClient


def noop(n: int = 0) -> None: ...


def task_with(client, headers, /, **options):
    return Tasks(client, headers=headers).task(queue="q", **options)(noop)


def stored(client):
    return [job.headers for job in client.claim("q", "test", 10)]


def tree(task):
    return task.using(children=[task.using(children=[task.prepare()]).prepare()])


WAYS = {
    "sync": (1, lambda task: task.enqueue()),
    "async": (1, lambda task: asyncio.run(task.async_enqueue())),
    "autocommit": (1, lambda task: task.using(autocommit=True).enqueue()),
    "batch": (2, lambda task: task.enqueue_many([task.prepare()] * 2)),
    "async batch": (2, lambda task: asyncio.run(task.async_enqueue_many([task.prepare()] * 2))),
    "tree": (3, lambda task: tree(task).enqueue()),
    "async tree": (3, lambda task: asyncio.run(tree(task).async_enqueue())),
}
each_way = pytest.mark.parametrize(("jobs", "enqueue"), WAYS.values(), ids=WAYS)


@each_way
def test_one_call_serves_all_jobs_and_own_headers_win(client, conn, jobs, enqueue):
    answers = [dict.fromkeys(("id", "task", "a", "b"), "context")]
    enqueue(task_with(client, answers.pop, headers={"a": "task"}).using(headers={"b": "call"}))
    expected = {"id": "context", "task": "noop", "a": "task", "b": "call"}
    assert conn.execute("select headers from pgq_sql.jobs").fetchall() == [(expected,)] * jobs


@pytest.fixture
def failing(client):
    """A task that dies, and the header `id` of each of its follow-up jobs."""
    tasks, seen = Tasks(client, headers=[{"id": 1}].pop), []

    @tasks.task(queue="q")
    def report(failure: Failure) -> None:
        seen.append(current_job().headers.get("id"))

    @tasks.task(queue="q", on_failure=report)
    def fail() -> None:
        raise DeadLetter("failed")

    return tasks, fail, seen


@each_way
def test_follow_up_jobs(client, failing, jobs, enqueue):
    tasks, fail, seen = failing
    enqueue(fail)
    drain(client, tasks)
    assert set(seen) == {1}


def test_schedules_have_no_context(client, conn, failing):
    tasks, fail, seen = failing
    tasks.schedule(fail.prepare(), cron="@yearly")
    client.schedule("other", fail.prepare(), cron="@yearly")
    tasks.worker().run(until_idle=True)
    for name in ("fail", "other"):
        client.run_schedule(name)
    assert conn.execute("select distinct headers ? 'id' from pgq_sql.jobs").fetchall() == [(False,)]
    drain(client, tasks)
    assert seen == [None, None]


def test_prepared_calls_and_duplicates(client):
    context = {"id": "prepare"}
    task = task_with(client, lambda: context, dedup_key="key")
    call = task.prepare()
    for outcome in ("inserted", "existing"):
        context["id"] = outcome
        assert task.enqueue_many([call])[0].outcome == outcome
    assert stored(client) == [{"task": "noop", "id": "inserted"}]


def test_threads_and_coroutines_keep_their_context(client):
    context, barrier = ContextVar("context"), Barrier(2)
    task = task_with(client, context.get)

    def in_thread(n):
        context.set({"n": n})
        barrier.wait(30)
        task.enqueue(n)

    async def in_coroutine(n):
        context.set({"n": n})
        await asyncio.sleep(0)
        await task.async_enqueue(n)

    async def both():
        await asyncio.gather(in_coroutine(3), in_coroutine(4))

    with ThreadPoolExecutor(2) as pool:
        list(pool.map(in_thread, (1, 2)))
    asyncio.run(both())
    found = {job.payload["n"]: job.headers["n"] for job in client.claim("q", "test", 10)}
    assert found == {1: 1, 2: 2, 3: 3, 4: 4}


def test_tracing_adds_its_own_headers(client, database):
    context, tracer = {"id": 1}, TracerProvider().get_tracer("test")
    with TracedClient(database) as traced, tracer.start_as_current_span("request"):
        task_with(traced, lambda: context).enqueue()
    assert stored(client)[0].keys() == {"task", "id", "traceparent"}
    assert context == {"id": 1}


def test_values_may_be_nested(client):
    task_with(client, lambda: {"user": {"roles": ["a"]}}).enqueue()
    assert stored(client) == [{"task": "noop", "user": {"roles": ["a"]}}]


def test_none_adds_nothing(client):
    task_with(client, lambda: None).enqueue()
    assert stored(client) == [{"task": "noop"}]


@pytest.mark.parametrize(
    ("headers", "kind", "message"),
    [
        ({"id": 1}, TypeError, "must be a function that returns a dict, not dict"),
        (asyncio.sleep, TypeError, "must be a plain function"),
        (lambda _request: {}, TypeError, "requires no arguments"),
        (lambda: "id", TypeError, "must return a dict or None, not str"),
        (lambda: {1: 2}, TypeError, "the key 1"),
        (lambda: {"id": object()}, InvalidArgument, "headers"),
        (ContextVar("unset").get, LookupError, "unset"),
    ],
)
def test_a_bad_function_enqueues_nothing(client, headers, kind, message):
    with pytest.raises(kind, match=message):
        task_with(client, headers).enqueue()
    assert stored(client) == []
