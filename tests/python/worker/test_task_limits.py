"""The consumers in a mapping of queues for `Tasks.worker`."""

import asyncio
import inspect
import threading

import pytest

from pgq_sql import BatchConsumer, Consumer
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks
from support.apps import limited_app as app
from support.apps import middleware_app
from support.install.install_methods import pgq
from support.worker.workers import SECOND, WAIT_TIMEOUT

QUEUE_OPTIONS = {"max_attempts": 1, "keep_done": 600 * SECOND}


def results(conn):
    return [one for (one,) in conn.execute("select result from pgq_sql.done_jobs order by job_id")]


@pytest.fixture
def renders(client, database, monkeypatch):
    """Four jobs in the queue that has a limit."""
    monkeypatch.setenv("PGQ_DSN", database)
    client.create_queue("gpu.a", **QUEUE_OPTIONS)
    with app.tasks.bind(client):
        for _ in range(4):
            app.render.enqueue()
        yield


@pytest.mark.usefixtures("renders")
@pytest.mark.parametrize("options", [{}, {"processes": 2}])
@pytest.mark.parametrize("name", ["gpu.a", "gpu.*"])
def test_a_limit_applies(conn, name, options):
    app.tasks.worker({name: Consumer(app.render, limit=1)}, **options).run(until_idle=True)
    assert results(conn) == [1] * 4


@pytest.mark.usefixtures("renders")
def test_a_limit_applies_to_an_async_worker(conn):
    asyncio.run(app.tasks.async_worker(app.QUEUES).run(until_idle=True))
    assert results(conn) == [1] * 4


@pytest.mark.usefixtures("renders")
@pytest.mark.parametrize("arguments", [[], ["--processes=2"]])
def test_the_command_keeps_the_limits(conn, database, tmp_path, arguments):
    (tmp_path / "app.py").write_text(inspect.getsource(app))
    pgq(database, "worker", "app:worker", "--until-idle", *arguments, cwd=tmp_path)
    assert results(conn) == [1] * 4


@pytest.mark.parametrize("value", [None, 1, "text", print])
def test_other_values_are_silent_and_set_no_limit(client, caplog, value):
    tasks, barrier = Tasks(client), threading.Barrier(3, timeout=WAIT_TIMEOUT)
    meet = tasks.task("meet", queue="q")(lambda: barrier.wait())
    client.create_queue("gpu")
    for _ in range(3):
        meet.enqueue()
    worker = tasks.worker({"gpu": Consumer(meet.using(priority=1), limit=1), "q": value})
    assert worker.run(until_idle=True).acked == 3
    assert caplog.messages == []


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(
    ("consumer", "expected"),
    [
        (Consumer(print), "handler is not called"),
        (Consumer(app.render, timeout=SECOND), "timeout has no effect"),
        (Consumer(app.render, dead_letter_on=(KeyError,)), "dead_letter_on has no effect"),
        (BatchConsumer(app.render), "size and by_group have no effect"),
    ],
)
def test_other_options_are_logged(caplog, consumer, expected):
    app.tasks.worker({"q": consumer})
    (message,) = caplog.messages
    assert expected in message


def test_a_consumer_may_name_a_function_or_a_task_of_the_celery_adapter(client, caplog):
    def render():
        pass

    tasks = Tasks(client)
    tasks.task()(render)
    tasks.worker({"a": Consumer(render), "b": Consumer(App(tasks).task(render))})
    assert caplog.messages == []


def test_the_queues_of_a_child_share_their_middleware(client, conn):
    (task,) = middleware_app.TASKS
    client.create_queue("gpu", **QUEUE_OPTIONS)
    with middleware_app.tasks.bind(client):
        task.enqueue()
        task.using(queue="gpu").enqueue()
        queues = {"gpu": Consumer(task, limit=1), "q": None}
        middleware_app.tasks.worker(queues, processes=1).run(until_idle=True)
    assert sorted(calls for _, _, calls, _ in results(conn)) == [1, 2]
