"""Code that imports `django_tasks` gets its signals and exceptions on every version of Django."""

import django
import pytest

SETTINGS = """
INSTALLED_APPS = list(dict.fromkeys([*INSTALLED_APPS, "django_tasks"]))
TASKS = {
    "default": {"BACKEND": "pgq_sql.django.backend.PgqBackend"},
    "dummy": {"BACKEND": "django_tasks.backends.dummy.DummyBackend"},
}
"""

TASKS = """
from django_tasks import task

@task
def divide(n):
    return 1 / n

@task
def look_up():
    divide.get_result("0")

@task(backend="dummy")
def borrowed():
    return 5
"""

START = """
import logging, pickle
from importlib import import_module

import pytest
from asgiref.sync import async_to_sync
from django.core.management import call_command
from django_tasks import exceptions, signals

from pgq_sql.django.testing import drain
from shop.tasks import borrowed, divide, look_up

call_command("migrate")
API = "django.tasks" if django.VERSION >= (6,) else "django_tasks"
"""


@pytest.fixture
def run(project):
    project.write("settings.py", SETTINGS)
    project.write("shop/tasks.py", TASKS)
    return lambda text: project.script(START + text)


def test_each_receiver_and_the_log_get_each_signal_once(run):
    run("""
plain, awaited, twice, records = [], [], [], []

def receive(signal, task_result, **_):
    plain.append((signal, task_result.status))

async def async_receive(signal, task_result, **_):
    awaited.append((signal, task_result.status))

def receive_from_both(task_result, **_):
    twice.append(task_result.status)

def broken(**_):
    raise RuntimeError

signals.task_finished.connect(broken)
for name in ("task_enqueued", "task_started", "task_finished"):
    for receiver in receive, async_receive, receive_from_both:
        getattr(signals, name).connect(receiver)
    getattr(import_module(f"{API}.signals"), name).connect(receive_from_both)
handler = logging.Handler()
handler.emit = lambda record: records.append((record.name, record.levelname))
for name in {API, "django_tasks", "django.dispatch"}:
    logging.getLogger(name).setLevel("DEBUG")
    logging.getLogger(name).addHandler(handler)

for n, status, level in (1, "SUCCESSFUL", "INFO"), (0, "FAILED", "ERROR"):
    for found in plain, awaited, twice, records:
        found.clear()
    result = divide.enqueue(n)
    drain()
    result.refresh()
    assert result.status == status
    assert twice == ["READY", "RUNNING", status], twice
    sent = signals.task_enqueued, signals.task_started, signals.task_finished
    assert plain == awaited == list(zip(sent, twice)), (plain, awaited)
    expected = [(API, "DEBUG"), (API, "INFO"), (API, level), ("django.dispatch", "ERROR")]
    assert records == expected, records

signals.task_enqueued.connect(broken)
pytest.raises(RuntimeError, divide.enqueue, 1)
""")


def test_an_exception_belongs_to_both_packages(run):
    run("""
other = look_up.enqueue()
for name, call in [
    ("TaskResultDoesNotExist", lambda: divide.get_result("0")),
    ("TaskResultDoesNotExist", lambda: async_to_sync(divide.aget_result)("0")),
    ("TaskResultMismatch", lambda: divide.get_result(other.id)),
    ("TaskResultMismatch", lambda: async_to_sync(divide.aget_result)(other.id)),
    ("InvalidTaskError", lambda: divide.using(queue_name="unknown")),
    ("InvalidTaskBackendError", lambda: divide.using(backend="unknown")),
]:
    error = pytest.raises(getattr(exceptions, name), call).value
    assert type(pickle.loads(pickle.dumps(error))) is type(error)
    if django.VERSION >= (6,):
        assert isinstance(error, getattr(django.tasks.exceptions, name.removesuffix("Error")))

drain()
other.refresh()
assert other.errors[0].exception_class is import_module(f"{API}.exceptions").TaskResultDoesNotExist
""")


def test_a_worker_runs_a_task_that_was_defined_for_a_backend_of_the_package(run, project):
    run("assert borrowed.using(backend='default').enqueue().id == '1'")
    project.manage("pgq", "worker", "--until-idle")
    run("assert borrowed.using(backend='default').get_result('1').return_value == 5")


@pytest.mark.skipif(django.VERSION < (6,), reason="needs django.tasks")
def test_a_project_that_does_not_use_the_package_does_not_import_it(project):
    project.write("settings.py", SETTINGS + 'del TASKS["dummy"]; INSTALLED_APPS.pop()')
    project.write("shop/tasks.py", "from django.tasks import task\n@task\ndef f(): pass\n")
    project.script("""
        import sys

        from django.core.management import call_command
        from pgq_sql.django.testing import drain
        from shop.tasks import f

        call_command("migrate")
        f.enqueue()
        assert drain().acked == 1
        assert "django_tasks" not in sys.modules
        """)


def test_the_backend_warns_once_if_the_app_is_missing(run, project):
    assert "W009" not in project.manage("check").stderr
    project.write("settings.py", 'INSTALLED_APPS.remove("pgq_sql.django")\n')
    assert project.manage("check").stderr.count("pgq_sql.W009") == 1
