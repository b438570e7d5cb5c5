"""Workers set Django up, and run the tasks of all apps."""

import subprocess
import sys

import pytest

from pgq_sql.worker._internal import set_up_django
from support.postgres.servers import wait_until
from support.worker.probes import probe
from support.worker.resources import WAIT_TIMEOUT

SETTINGS = """
INSTALLED_APPS += ["django.contrib.contenttypes"]
DEBUG = True
"""
TASKS = """
import logging
from datetime import timedelta

from django.contrib.contenttypes.models import ContentType

from pgq_sql.django import tasks


@tasks.task(queue="q")
def greet() -> None:
    logging.getLogger("shop").info("hello from %s", ContentType.__name__)
    logging.getLogger("django").warning("a line of Django")


@tasks.task(queue="mail")
def send() -> None: ...


tasks.schedule(greet.prepare(), every=timedelta(days=365))
"""
LOGGING = """
LOGGING = {
    "version": 1,
    "formatters": {"own": {"format": "own: %(message)s"}},
    "handlers": {"console": {"class": "logging.StreamHandler", "formatter": "own"}},
    "root": {"handlers": ["console"], "level": "WARNING"},
}
"""
ENV = {"DJANGO_SETTINGS_MODULE": "settings"}
PLAIN = "worker", "jobs:handlers", "--until-idle"


@pytest.fixture
def shop(project, client):
    project.write("settings.py", SETTINGS)
    project.write("shop/tasks.py", TASKS)
    enqueue(client)
    return project


def enqueue(client):
    client.enqueue("q", {}, headers={"task": "greet"})


def test_children_run_discovered_tasks_and_each_line_is_logged_once(shop, conn):
    done = shop.manage("pgq", "worker", "--until-idle", "--processes=1", "--queue=q")
    assert "claimed 1, acked 1" in done.stdout
    for line in ("queues q; processes 1", "hello from ContentType", "a line of Django"):
        assert done.stderr.count(line) == 1, done.stderr
    assert conn.execute("select count(*) from pgq_sql.schedules").fetchone()[0] == 1


def test_the_worker_creates_a_missing_queue(shop):
    done = shop.manage("pgq", "worker", "--until-idle")
    assert "queue mail: created" in done.stderr


def test_plain_pgq_sets_django_up_and_follows_its_logging(shop):
    shop.write("settings.py", LOGGING)
    shop.write("jobs.py", "from shop.tasks import tasks")
    arguments = "worker", "jobs:tasks", "--until-idle", "--processes=1", "--queue=q"
    done = shop.run("pgq_sql", *arguments, env=ENV)
    assert "claimed 1, acked 1" in done.stdout
    assert done.stderr.count("own: worker ") == done.stderr.count("queues q") == 1


def test_a_worker_that_a_module_creates_has_the_tasks_of_all_apps(shop):
    code = "from pgq_sql.django import tasks; tasks.worker(); print(tasks.queues)"
    assert shop.run("-c", code, env=ENV).stdout == "['mail', 'q']\n"


@pytest.mark.parametrize("setup", ["django.setup()", ""], ids=["own setup", "no setup"])
def test_an_application_prepares_its_environment_before_the_setup(project, client, setup):
    project.write("settings.py", "import os; SECRET_KEY = os.environ.get('KEY', 'too early')")
    project.write("boot.py", f"import os, django; os.environ['KEY'] = 'own'; {setup}")
    project.write(
        "jobs.py",
        """
        import boot
        from django.apps import apps
        from django.conf import settings

        handlers = {"q": lambda job: print(settings.SECRET_KEY, apps.ready)}
        """,
    )
    enqueue(client)
    done = project.python("-m", "pgq_sql", *PLAIN, f"--dsn={project.dsn}", env=ENV)
    assert done.stdout.startswith("own True\n")


def test_unusable_settings_stop_only_a_worker_that_uses_the_app(project, client):
    project.write("settings.py", 'INSTALLED_APPS = ["missing"]')
    project.write("jobs.py", 'handlers = {"q": print}')
    done = project.run("pgq_sql", *PLAIN, f"--dsn={project.dsn}", env=ENV)
    assert "Django is not set up" in done.stderr
    done = project.run("pgq_sql", "worker", "pgq_sql.django:tasks", env=ENV, status=1)
    assert "No module named 'missing'" in done.stderr


def test_the_variable_is_ignored_without_django(monkeypatch, caplog):
    monkeypatch.setenv("DJANGO_SETTINGS_MODULE", "settings")
    monkeypatch.setitem(sys.modules, "django", None)
    set_up_django()
    assert not caplog.records


@pytest.mark.lab
def test_reload_watches_the_project_from_any_directory(shop, client, tmp_path_factory):
    pytest.importorskip("watchfiles")
    log = (elsewhere := tmp_path_factory.mktemp("elsewhere")) / "log"
    flags = "--reload", "--queue=q", "--health-port=0"
    command = [sys.executable, shop.folder / "manage.py", "pgq", "worker", *flags]
    with (
        log.open("w") as output,
        subprocess.Popen(command, cwd=elsewhere, stdout=output, stderr=output) as process,
    ):
        try:
            wait_until(lambda: "hello from" in log.read_text(), WAIT_TIMEOUT)
            shop.write("shop/tasks.py", "ContentType = int")
            wait_until(lambda: log.read_text().count("queues q") == 2, WAIT_TIMEOUT)
            enqueue(client)
            wait_until(lambda: "hello from int" in log.read_text(), WAIT_TIMEOUT)
            port = int(log.read_text().rpartition(" port ")[2].split()[0])
            assert probe(port, "/livez")[0] == 200
        finally:
            process.terminate()
    assert process.returncode == 0


def test_a_failed_check_ends_the_process_despite_an_apps_thread(project):
    project.write(
        "shop/models.py",
        """
        import threading
        from django.core import checks

        threading.Thread(target=threading.Event().wait, name="metrics").start()
        checks.register(lambda **_: [checks.Error("no license")])
        """,
    )
    printed = project.manage("pgq", "worker", "--drain-timeout=0s", status=1).stderr
    assert "no license" in printed
    assert "exiting with threads still running: metrics" in printed


def test_a_caller_that_handles_an_error_keeps_its_threads(project):
    program = """
import threading, time
from django.core.management import CommandError, call_command

try:
    call_command("pgq", "worker", "missing:handlers", "--drain-timeout=0s")
except CommandError:
    threading.Timer(2, print, ["finished"]).start()  # longer than the shortest limited wait
"""
    assert "finished" in project.manage("shell", "-c", program).stdout
