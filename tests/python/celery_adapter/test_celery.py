"""Tasks that were written for Celery behave as they do there, and are ordinary jobs."""

import asyncio
import importlib
import json
import os
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from pathlib import Path
from unittest import mock
from uuid import UUID, uuid4

import pytest

from pgq_sql import InvalidArgument, InvalidState, JobFailed, celery
from pgq_sql.celery import App, AsyncResult, shared_task
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain, eager
from support.celery import scenarios
from support.pages import code

FOLDER = Path(scenarios.__file__).parent
EXPECTED = json.loads((FOLDER / "expected.json").read_text())


@pytest.fixture(autouse=True)
def no_app(monkeypatch):
    monkeypatch.setattr("pgq_sql.celery._current._tasks", None)
    monkeypatch.setattr("pgq_sql.celery._current._shared", {})
    monkeypatch.setattr("pgq_sql.celery._django.installed_tasks", lambda: None)


@pytest.fixture
def tasks(client):
    client.create_queue("default", retry_for=timedelta(hours=1))
    return Tasks(client)


@pytest.fixture
def app(tasks):
    return App(tasks)


def echo(value):
    return value


def retry_twice(self):
    if self.request.retries < 2:
        raise self.retry(exc=OSError("down"))
    return self.request.retries


def test_scenarios(app, tasks, client, tmp_path):
    log = tmp_path / "log"
    defined = scenarios.define(app, celery, log)
    found = scenarios.observe(defined, log, lambda _: drain(client, tasks, with_scheduled=True))
    assert found == EXPECTED


def test_a_failed_task_stops_its_typed_parent_until_the_redrive(app, tasks, client):
    ran = []

    @app.task(name="charge")
    def charge():
        ran.append("charge")
        if len(ran) == 1:
            raise OSError("the bank is down")

    @tasks.task(queue="default", name="ship")
    def ship() -> None:
        ran.append("ship")

    ship.using(children=[charge.prepare()]).enqueue()
    drain(client, tasks, reraise=False)
    client.redrive(queue="default")
    drain(client, tasks)
    assert ran == ["charge", "charge", "ship"]


@pytest.mark.lab
def test_scenarios_on_celery(tmp_path):
    python = os.environ.get("PGQ_TEST_CELERY_PYTHON")
    if not (python and shutil.which("redis-server")):
        pytest.skip("requires redis-server, and celery[redis] in PGQ_TEST_CELERY_PYTHON")
    command = [python, "-m", "support.celery.on_celery", tmp_path / "found"]
    subprocess.run(command, cwd=FOLDER.parents[1], check=True)
    assert json.loads((tmp_path / "found").read_text()) == EXPECTED


def test_shared_task_uses_the_latest_app(tasks, client):
    task = shared_task(echo)
    assert task(1) == 1
    with pytest.raises(InvalidState, match="no App"):
        task.delay(1)
    App(Tasks(client))
    App(tasks)
    with eager():
        assert AsyncResult(UUID(task.delay(2).id)).get() == 2


def test_dict_that_looks_encoded(app):
    value = {"a": "1", "$types": {"a": "decimal"}, "b": uuid4()}
    with eager():
        assert app.task(echo).delay(value).get() == value


@pytest.mark.parametrize(("value", "searched"), [(123, 123), (UUID(int=1), str(UUID(int=1)))])
def test_search_finds_a_positional_argument(app, client, value, searched):
    app.task(echo).delay(value)
    assert len(client.find_jobs({"arguments": {"value": searched}})) == 1


def test_retries_and_attempts_are_separate(app, tasks, client):
    client.alter_queue("default", max_attempts=2)
    handle = app.task(retry_twice, bind=True).delay()
    (job,) = client.claim("default", "other")
    assert handle.state == "STARTED"
    client.retry(job.job_id, job.token, delay=timedelta(0))
    drain(client, tasks)
    assert (handle.state, repr(handle.result)) == ("RETRY", "OSError('down')")
    assert (client.get_retry_state(job.job_id).retries, client.get_progress(job.job_id)) == (
        1,
        None,
    )
    drain(client, tasks, with_scheduled=True)
    assert handle.get() == 2


def test_a_job_that_release_0_6_has_stored_runs(app, tasks, client):
    values = {
        "uuid": ("00000000-0000-0000-0000-000000000007", UUID(int=7)),
        "decimal": ("9.90", Decimal("9.90")),
        "datetime": ("2027-01-02T00:00:00+00:00", datetime(2027, 1, 2, tzinfo=UTC)),
        "date": ("2027-01-02", date(2027, 1, 2)),
        "time": ("03:04:00", time(3, 4)),
        "bytes": ("/w==", b"\xff"),
        "float": ("1e+20", 1e20),
        "str": ('"\\u0000"', "\0"),
    }
    texts = [text for text, _ in values.values()]
    types = {str(index): kind for index, kind in enumerate(values)}
    seen = []

    @app.task(name="stored", bind=True)
    def stored(self, value):
        seen.append((self.request.id, self.request.retries, self.request.args))
        return value

    client.enqueue(
        "default",
        {"value": texts, "$types": {"value": types}},
        headers={"task": "stored", "celery": {"id": "order-7", "positional": ["value"]}},
        keep_done=timedelta(hours=1),
    )
    (job,) = client.claim("default", "earlier")
    client.heartbeat(job.job_id, job.token, progress={"celery": {"retries": 2}})
    client.release(job.job_id, job.token)
    drain(client, tasks, reraise=True)
    assert seen == [("order-7", 2, [[value for _, value in values.values()]])]
    assert client.get_result(job.job_id).result == {"result": texts, "$types": {"result": types}}


def test_eager_mode_retries_and_reraises(app):
    with eager(with_scheduled=True, reraise=True):
        assert app.task(retry_twice, bind=True).delay().get() == 2
        with pytest.raises(OSError, match="down"):
            app.task(retry_twice, bind=True, name="once", max_retries=1).delay()


def test_redrive_repeats_the_first_call_with_new_retries(app, tasks, client):
    runs = []

    @app.task(bind=True, max_retries=1)
    def page(self, n):
        runs.append((self.request.retries, n))
        self.retry(args=[n + 1], countdown=0, throw=False)

    page.delay(0)
    assert drain(client, tasks).dead == 1
    client.redrive(queue="default")
    assert drain(client, tasks).dead == 1
    assert runs == [(0, 0), (1, 1)] * 2


def test_reused_id(app):
    task = app.task(echo)
    task.apply_async([1], task_id="a")
    with pytest.raises(InvalidArgument, match="already belongs"):
        task.apply_async([2], task_id="a")
    with pytest.raises(celery.TimeoutError):
        app.AsyncResult("a").get(timeout=0.01)
    assert app.AsyncResult("b").state == "PENDING"


def test_queue_that_only_a_call_names(tasks, client):
    task = App(tasks, queues=["bulk"]).task(echo)
    tasks.create_queues()
    task.apply_async([1], queue="bulk")
    assert drain(client, tasks).acked == 1
    client.create_queue("other")
    with pytest.warns(UserWarning, match=r"queues=\['other'\]"):
        task.apply_async([1], queue="other")


@pytest.mark.parametrize("letters", [None, "letters"])
def test_exception_that_cannot_be_restored(app, client, letters):
    client.create_queue("letters")
    client.create_queue("work", dead_letter_queue=letters)

    @app.task(queue="work")
    def fail():
        raise type("Odd", (Exception,), {"__module__": "this"})("no")

    with eager():
        handle = AsyncResult(fail.delay().id)
    assert handle.failed()
    with pytest.raises(JobFailed, match="Odd: no"):
        handle.get(5)
    assert "this" not in sys.modules


def test_only_delay_on_commit_uses_the_default_connection(tasks, client, conn):
    task = App(Tasks(client, conn=lambda: conn)).task(echo)
    with conn.transaction(force_rollback=True):
        task.delay(1)
        task.delay_on_commit(2)
        (revoked := task.delay(3)).revoke()
    assert conn.execute("select payload from pgq_sql.jobs").fetchall() == [({"value": 1},)]
    assert revoked.state == "REVOKED"


def test_coroutine(app):
    async def view():
        return app.task(echo).delay(1).get()

    with eager():
        assert asyncio.run(view()) == 1


def test_ignored_result_may_have_any_type(app, tasks, client):
    assert app.task(lambda: object(), ignore_result=True, acks_late=True).delay().get() is None
    assert drain(client, tasks).acked == 1


def test_eager_call_has_the_outcome_that_is_not_stored(app):
    task = app.task(lambda n: 6 // n, ignore_result=True)
    later = app.task(
        lambda self: self.retry(throw=False), name="later", bind=True, ignore_result=True
    )
    with eager():
        assert (task.delay(2).state, task.delay(2).get()) == ("SUCCESS", 3)
        failed = task.delay(0)
        assert later.delay().state == "RETRY"
    with pytest.raises(ZeroDivisionError):
        failed.get()


@pytest.mark.parametrize("ignore_result", [False, True])
def test_ignore(app, conn, ignore_result):
    @app.task(autoretry_for=(Exception,), ignore_result=ignore_result)
    def skip():
        raise celery.Ignore

    with eager(reraise=True):
        handle = skip.delay()
    assert (handle.state, handle.ready(), handle.get()) == ("IGNORED", True, None)
    assert conn.execute("select from pgq_sql.jobs").fetchall() == []


def test_traceback(app):
    task = app.task(lambda n: 6 // n)
    with eager():
        assert "6 // n" in AsyncResult(task.delay(0).id).traceback
        handle = task.delay(2)
    assert (handle.wait(disable_sync_subtasks=False), handle.traceback) == (3, None)


def test_mocks(app):
    task = app.task(retry_twice, bind=True)
    with mock.patch.object(task, "apply_async") as patched:
        task.delay(1, b=2)
    patched.assert_called_once_with((1,), {"b": 2})
    with mock.patch.object(task, "retry", side_effect=celery.Retry()), pytest.raises(celery.Retry):
        task()
    assert task.apply().get() == 2


@pytest.mark.parametrize(
    ("source", "advice"),
    [
        ("from pgq_sql.celery import chain", "children="),
        ("from pgq_sql.celery.signals import task_prerun", "middleware="),
        ("from pgq_sql.celery.schedules import crontab", "tasks.schedule"),
        ("from pgq_sql.celery.exceptions import Reject", "DeadLetter"),
        ("from pgq_sql.celery.exceptions import OperationalError", "psycopg"),
        ("app.config_from_envvar('A')", "options to each task"),
        ("app.task(echo).apply_async([1], retry_policy={})", "OperationalError"),
        ("app.task(echo).retry(queue='slow')", "a retry stays"),
        ("app.task(echo).request.root_id", "headers="),
        ("app.AsyncResult('a').forget()", "after a day"),
        ("app.AsyncResult('a').get(interval=1)", "remove it"),
        ("app.AsyncResult('a').revoke(terminate=True, signal=9)", "remove it"),
        ("app.conf.beat_schedule = {}", "tasks.schedule"),
        ("app.task(echo, acks_late=False)", "max_attempts=1"),
        ("app.task(echo, base=type('B', (Task,), {'rate_limit': '1/s'}))", "queue of its own"),
        ("app.task(echo).s(1)", "prepare"),
        ("app.task(echo).apply_async([1], priority=0)", "typed task"),
    ],
)
def test_unsupported(app, source, advice):
    with pytest.raises((ImportError, AttributeError, TypeError), match=advice):
        exec(source, {"app": app, "echo": echo, "Task": celery.Task})


MORE_TASKS = """
@app.task(time_limit=0.2)
def hang():
    __import__("time").sleep(60)

@tasks.task()
def typed() -> None: ...
"""


def test_guide_with_child_processes(database, tmp_path, monkeypatch):
    page = "docs/howto/celery.md#"
    source = code(page + "Change the imports", "python") + code(page + "Replace beat", "python")
    (tmp_path / "mail.py").write_text(source + MORE_TASKS)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("PGQ_DSN", database)
    mail = importlib.import_module("mail")
    with mail.tasks.get_client() as client, ThreadPoolExecutor() as pool:
        mail.tasks.create_queues()
        exec(code(page + "Test", "python"), {})
        worker = mail.tasks.worker(processes=1)
        running = pool.submit(worker.run)
        try:
            assert mail.send_receipt.apply_async([7], queue="bulk").get(60) == "sent 7"
            assert mail.typed.using(keep_done=timedelta(1)).enqueue().result(60) is None
            scheduled = client.run_schedule("mail.send_receipt")
            assert AsyncResult(f"job-{scheduled.job_id}").get(60) == "sent 1"
            failed = mail.hang.delay().get(60, propagate=False)
            assert client.get_job(failed.job_id).attempt == 1
        finally:
            worker.stop()
            del sys.modules["mail"]
        running.result()


def test_handles_with_the_same_id_are_equal(app):
    task = app.task(name="echo")(echo)
    first, second = task.delay(1), task.delay(2)
    assert first == first.id != second
    assert {first, second, AsyncResult(first.id)} == {first, second}
    assert (repr(first), repr(task)) == (f"<AsyncResult {first.id}>", "<Task echo>")


def test_the_same_request_and_logger_calls_as_in_celery(app, caplog):
    @app.task(bind=True)
    def report(self):
        values = self.request.get("retries"), self.request.get("missing", "default")
        celery.get_task_logger("shop").warning("%s, %s", *values)

    report.apply().revoke()
    assert (caplog.records[0].name, caplog.messages[0]) == ("shop", "0, default")
    assert "is not revoked" in caplog.text
