"""PgqBackend runs django.tasks tasks. `backend_cases.py` has the cases that share one process."""

from pathlib import Path

import pytest

SETTINGS = """
from datetime import timedelta

PGQ = {"QUEUES": {"default": {"retry_delay": timedelta(0), "keep_done": timedelta(days=1)}}}
PGQ_BACKEND = "pgq_sql.django.backend.PgqBackend"
API = "django.tasks" if django.VERSION >= (6,) else "django_tasks"
TASKS = {
    "default": {"BACKEND": PGQ_BACKEND, "QUEUES": ["default", "mail"]},
    "retrying": {"BACKEND": PGQ_BACKEND, "OPTIONS": {"RETRY": True}},
    "dummy": {"BACKEND": f"{API}.backends.dummy.DummyBackend"},
}
"""

TASKS = """
import os
from importlib import import_module
from pathlib import Path

from django.conf import settings

from pgq_sql.django import atomic_ack, tasks

task = import_module(settings.API).task


@task
def add(a, b=0, /, *more, **named):
    return a + b + sum(more) + sum(named.values())


@task
async def echo(value):
    return value


@task(takes_context=True)
def fail(context, until=99):
    if context.attempt < until:
        raise KeyError(f"attempt {context.attempt}")
    return [len(context.task_result.errors), context.task_result.worker_ids]


@task
def return_a_set():
    return {1}


@task
@atomic_ack
def ack_a_set():
    return {1}


@task
def repeat(times):
    return "x" * times or None


@task
@atomic_ack
def ack_repeated(times):
    return "x" * times or None


@task
def ack_in_a_block():
    with atomic_ack():
        pass


@task
def generate():
    yield 1


@task(backend="dummy")
def borrowed():
    return "borrowed"


@task
def crash_once():
    if not (marker := Path("crashed")).exists():
        marker.touch()
        os._exit(1)
    return "recovered"


@tasks.task()
def typed(n: int) -> int:
    return n
"""


@pytest.fixture
def shop(project):
    project.write("settings.py", SETTINGS)
    project.write("shop/tasks.py", TASKS)
    return project


def test_the_backend_follows_the_task_api(shop, as_role):
    for capability in ("worker", "producer"):
        role = as_role(capability).info
        login = {"USER": role.user, "PASSWORD": role.password}
        shop.write("settings.py", f"{capability.upper()} = {login}\n")
    shop.write("cases.py", Path(__file__).with_name("backend_cases.py").read_text("utf-8"))
    done = shop.run(
        *("pytest", "-q", "-p", "no:django", "-W", "error", "cases.py"),
        env={"DJANGO_SETTINGS_MODULE": "settings", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
    )
    assert " passed" in done.stdout


def test_child_processes_run_both_kinds_of_task_and_recover_a_crash(shop):
    # The worker imports the URLconf, and with it a task outside a `tasks` module.
    shop.write("settings.py", 'ROOT_URLCONF = "shop.urls"')
    shop.write(
        "shop/urls.py", "from .tasks import task\nurlpatterns = []\n@task\ndef f(): return 5"
    )
    shop.write(
        "run.py",
        """
        import django
        from django.core.management import call_command

        if __name__ == "__main__":
            django.setup()
            from pgq_sql.django import client
            from shop.tasks import add, borrowed, crash_once, echo, fail, typed

            call_command("migrate")
            results = [
                crash_once.enqueue(),
                add.using(queue_name="mail").enqueue(1, 2),
                echo.enqueue("hello"),
                borrowed.using(backend="default").enqueue(),
                fail.enqueue(),
            ]
            empty = {"args": [], "kwargs": {}}
            jobs = [
                typed.enqueue(7),
                client.enqueue("default", empty, headers={"task": "shop.urls.f"}),
            ]
            call_command("pgq", "worker", "--until-idle", "--processes=1")
            for one in results:
                one.refresh()
            print(*(one.return_value for one in results[:-1]))
            print(*(client.get_result(one.job_id).result for one in jobs))
            for one in results[0], results[-1]:
                print(one.status, one.attempts, *(e.exception_class.__name__ for e in one.errors))
        """,
    )
    done = shop.run(shop.folder / "run.py", env={"DJANGO_SETTINGS_MODULE": "settings"})
    assert done.stdout.splitlines()[-4:] == [
        "recovered 3 hello borrowed",
        "7 5",
        "SUCCESSFUL 2 ChildProcessError",
        "FAILED 1 KeyError",
    ]


@pytest.mark.lab
def test_a_task_that_is_stopped_in_a_child_sends_no_task_finished(shop):
    shop.write(
        "shop/tasks.py",
        """
        import time

        from pgq_sql.django import client
        from pgq_sql.tasks import current_job

        def finished(**_):
            print("task_finished")

        import_module(f"{settings.API}.signals").task_finished.connect(finished)

        @task
        def cancel_itself():
            try:
                client.cancel(current_job().job_id)
                time.sleep(600)
            finally:
                print("finally")
        """,
    )
    shop.manage("migrate")
    shop.script("from shop.tasks import cancel_itself; cancel_itself.enqueue()")
    done = shop.python("manage.py", "pgq", "worker", "--until-idle", "--processes=1")
    assert done.stdout.splitlines()[:-1] == ["finally"]  # the last line is the report


def test_each_task_has_its_own_figures(shop):
    shop.write(
        "run.py",
        """
        from dataclasses import replace

        import django
        from django.core.management import call_command

        django.setup()
        from pgq_sql.django import client
        from pgq_sql.worker._worker import _Worker
        from shop.tasks import add, fail

        _Worker._timings = replace(_Worker._timings, final_report_timeout=60)
        call_command("migrate")
        for task in add, add, fail:
            task.enqueue(9)
        call_command("pgq", "worker", "--until-idle")
        add.enqueue(1)
        for one in client.task_stats("default"):
            print(one.task, one.queued, one.dead, one.completed, one.failed, bool(one.max_run))
        """,
    )
    done = shop.run(shop.folder / "run.py", env={"DJANGO_SETTINGS_MODULE": "settings"})
    assert done.stdout.splitlines()[-2:] == [
        "shop.tasks.add 1 0 2 0 True",
        "shop.tasks.fail 0 1 0 1 True",
    ]


OUTCOME_TASKS = """
from datetime import timedelta

from pgq_sql import AbandonLease, DeadLetter, PauseGroup, Retry, Snooze

HOUR = timedelta(hours=1)
OUTCOMES = {
    "retry": lambda: Retry(HOUR),
    "dead": DeadLetter,
    "snooze": lambda: Snooze(HOUR),
    "pause": lambda: PauseGroup(HOUR),
    "abandon": AbandonLease,
}


@task
def end_with(name, wrapped):
    error = OUTCOMES[name]()
    raise ExceptionGroup("outer", [ExceptionGroup("inner", [error])]) if wrapped else error
"""

RUN_OUTCOMES = """
from importlib import import_module

from django.conf import settings
from django.core.management import call_command

from pgq_sql.django import client, tasks
from pgq_sql.testing import drain
from shop.tasks import OUTCOMES, end_with

finished = []

def record(task_result, **_):
    classes = [error.exception_class_path for error in task_result.errors]
    finished.append((task_result.args[0], task_result.status, classes))

call_command("migrate")
import_module(f"{settings.API}.signals").task_finished.connect(record)
for backend in ("default", "retrying"):
    for wrapped in (False, True):
        finished.clear()
        for name in OUTCOMES:
            end_with.using(backend=backend).enqueue(name, wrapped)
        found = [run.outcome for run in drain(client, tasks).runs]
        assert found == ["retried", "dead", "released", "released", "lost"], (wrapped, found)
        assert finished == [("dead", "FAILED", ["pgq_sql.DeadLetter"])], (wrapped, finished)
"""


def test_task_finished_treats_an_outcome_in_a_group_like_a_bare_one(shop):
    shop.write("shop/tasks.py", OUTCOME_TASKS)
    shop.script(RUN_OUTCOMES)
