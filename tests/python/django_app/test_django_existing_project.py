"""Adding the app to an existing project breaks neither its commands nor its tests."""

import pytest

from support.integrations.django_project import Project

TASK = """
    from pgq_sql.django import tasks

    @tasks.task(queue="index")
    def reindex(name: str) -> None:
        print("indexed", name)
"""
DJANGO_TASK = """
    import django

    if django.VERSION < (6,):
        from django_tasks import task
    else:
        from django.tasks import task

    @task
    def add(a, b):
        return a + b
"""
BACKEND = 'TASKS = {"default": {"BACKEND": "pgq_sql.django.backend.PgqBackend"}}\n'
ADMINS = 'ADMINS = ["a@example.com" if django.VERSION >= (6,) else ("A", "a@example.com")]\n'
WORKER = ("pgq", "worker", "--until-idle")
FAILURES = """
    from pgq_sql import Snooze
    from pgq_sql.django import tasks

    @tasks.task(max_attempts=2, retry_delay=timedelta(0))
    def fail() -> None:
        raise KeyError("missing")

    @tasks.task()
    def snooze() -> None:
        raise Snooze(timedelta(days=1))
"""


def add_app(project, name, tasks, folder=""):
    project.write(f"{folder}{name}/__init__.py", "")
    project.write(f"{folder}{name}/tasks.py", tasks)
    project.write("settings.py", f"INSTALLED_APPS += [{name!r}]\n")


def test_the_broken_tasks_of_another_queue_are_ignored(project):
    project.write("shop/tasks.py", TASK)
    project.write("settings.py", 'import sys; sys.path.append("lib/site-packages")\n')
    add_app(project, "vendored", "from no_such_celery import shared_task")
    add_app(project, "installed", "raise RuntimeError('no broker')", "lib/site-packages/")
    printed = project.manage("check").stderr
    assert "(pgq_sql.W003) vendored.tasks is ignored" in printed
    assert "installed.tasks is ignored, because it cannot be imported: RuntimeError" in printed
    project.manage("migrate")
    project.script("from shop.tasks import reindex; reindex.enqueue('page')")
    done = project.manage(*WORKER, "--skip-checks")
    assert "indexed page" in done.stdout
    assert "vendored.tasks is ignored" in done.stderr


@pytest.mark.parametrize(
    "text",
    [
        "import no_such_package\nfrom pgq_sql.django import tasks",
        "import no_such_package\nfrom shop.tasks import tasks\n@tasks.task()\ndef own(): ...",
        "from shop.reports import monthly",
        "from .no_such_package import tasks",
    ],
)
def test_broken_tasks_of_the_project_stop_the_worker(project, text):
    project.write("shop/tasks.py", TASK)
    project.write("shop/reports.py", "import no_such_package\nimport pgq_sql.django")
    add_app(project, "own", text)
    assert "no_such_package" in project.manage(*WORKER, "--skip-checks", status=1).stderr


def test_a_setting_names_the_task_modules(project):
    project.write("shop/jobs.py", TASK)
    project.write("shop/tasks.py", "raise RuntimeError")
    project.write("settings.py", 'PGQ = {"TASK_MODULES": ["shop.jobs"]}\n')
    assert "Created queue index" in project.manage("migrate").stdout
    assert project.manage("check").stderr == ""


def test_other_apps_enqueue_during_the_first_migrate(tmp_path, server):
    with server.database() as name:
        project = Project(tmp_path, server.dsn(name))
        add_app(project, "accounts", TASK)
        project.write("settings.py", "INSTALLED_APPS.reverse()\n")
        project.write("settings.py", 'DATABASES["default"]["OPTIONS"] = {"isolation_level": 3}\n')
        project.write("accounts/tasks.py", 'tasks.queue("own")\ntasks.queue("leaves")\n')
        project.write("accounts/migrations/__init__.py", "")
        project.write(
            "accounts/migrations/0001_seed.py",
            """
            from django.db import migrations
            from accounts.tasks import reindex
            from pgq_sql.django import client

            def seed(*_):
                child = reindex.using(queue="leaves").prepare("leaf")
                reindex.using(children=[child]).enqueue("root")
                reindex.enqueue("migration")
                assert client.create_queue("own", max_attempts=1)

            class Migration(migrations.Migration):
                operations = [migrations.RunPython(seed)]
            """,
        )
        project.write(
            "accounts/models.py",
            """
            from django.db.models.signals import post_migrate
            from django.dispatch import receiver

            @receiver(post_migrate)
            def seed(sender, **_):
                from pgq_sql.django import tasks

                if sender.name == "accounts":
                    from accounts.tasks import reindex

                    tasks.queue("late")
                    reindex.using(queue="late").enqueue("receiver")
            """,
        )
        printed = project.manage("migrate").stdout
        assert printed.index("accounts.0001") < printed.index("pgq_sql.0001")
        printed = project.manage(*WORKER, "--queue", "*", "--concurrency", "1").stdout
        assert "indexed migration" in printed
        assert "indexed receiver" in printed
        assert printed.index("indexed leaf") < printed.index("indexed root")


@pytest.mark.parametrize(("pool", "together"), [({}, 8), ({"max_size": 2, "min_size": 1}, 2)])
def test_a_small_pool_fails_no_task(project, pool, together):
    project.write("settings.py", f"DATABASES['default']['OPTIONS'] = {{'pool': {pool or True}}}")
    project.write(
        "shop/tasks.py",
        f"""
        import threading
        from django.db import connection
        from pgq_sql.django import tasks

        barrier = threading.Barrier({together}, timeout=30)

        @tasks.task(max_attempts=1)
        def report() -> None:
            connection.ensure_connection()
            assert connection.pool.timeout > 30 or connection.pool.max_size > 8
            barrier.wait()
        """,
    )
    done = project.script("""
        from django.db import connection
        from shop.tasks import report, tasks

        tasks.create_queues()
        report.enqueue_many([report.prepare()] * 8)
        connection.close()
        assert tasks.worker().run(until_idle=True).acked == 8
        assert connection.pool.timeout == 30
    """)
    assert ("has 2 connections, but the worker's concurrency is 8" in done.stderr) == bool(pool)


def test_tests_run_on_sqlite(project):
    project.write(
        "settings.py",
        """
        DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3"}}
        package = "django_tasks" if django.VERSION < (6,) else "django.tasks"
        TASKS = {"default": {"BACKEND": package + ".backends.immediate.ImmediateBackend"}}
        """,
    )
    project.write("shop/tasks.py", DJANGO_TASK + TASK)
    project.write(
        "shop/tests.py",
        """
        from django.core.exceptions import ImproperlyConfigured
        from django.test import TransactionTestCase
        from .tasks import add, reindex

        class Tests(TransactionTestCase):
            def test_tasks(self):
                self.assertEqual(add.enqueue(1, 2).return_value, 3)
                self.assertRaisesMessage(ImproperlyConfigured, "is SQLite", reindex.enqueue, "a")
        """,
    )
    printed = project.manage("test").stderr
    assert "Ran 1 test" in printed
    assert "(pgq_sql.W004)" in printed
    project.manage("check", "--fail-level=WARNING", status=1)
    project.write("settings.py", BACKEND)
    assert "(pgq_sql.E002)" in project.manage("check", status=1).stderr


@pytest.mark.parametrize(
    "run",
    [
        "tasks.worker().run(until_idle=True)",
        "tasks.worker(processes=1).run(until_idle=True)",
        "asyncio.run(tasks.async_worker().run(until_idle=True))",
    ],
)
def test_a_final_failure_is_mailed_once(project, run):
    project.write(
        "settings.py",
        BACKEND + ADMINS + 'EMAIL_BACKEND = "django.core.mail.backends.console.EmailBackend"\n',
    )
    project.write("shop/tasks.py", "from datetime import timedelta\n")
    project.write("shop/tasks.py", DJANGO_TASK + FAILURES)
    printed = project.script(f"""
        import asyncio
        from shop.tasks import add, fail, snooze, tasks

        tasks.create_queues()
        fail.enqueue(), snooze.enqueue(), add.enqueue(1, "x")
        {run}
    """).stdout
    assert printed.count("Subject: [Django] ERROR: Task fail of job 1 failed") == 1
    assert 'raise KeyError("missing")' in printed
    assert "snooze of job" not in printed
    assert printed.count("Subject: ") == 2


def test_a_failed_error_mail_causes_no_further_mail(project):
    project.write("settings.py", ADMINS + 'EMAIL_BACKEND = "shop.tasks.Backend"\n')
    project.write(
        "shop/tasks.py",
        """
        from django.core.mail.backends.base import BaseEmailBackend
        from pgq_sql.django import tasks

        @tasks.task(max_attempts=1)
        def send() -> None:
            raise OSError("no mail server")

        class Backend(BaseEmailBackend):
            def send_messages(self, messages):
                send.enqueue()
        """,
    )
    project.script("""
        from shop.tasks import send, tasks

        tasks.create_queues()
        send.enqueue()
        assert tasks.worker().run(until_idle=True).dead == 2
    """)


def test_checks_name_a_half_finished_configuration(project):
    project.write("shop/tasks.py", DJANGO_TASK)
    project.write("psycopg2.py", "")
    project.write("settings.py", "SILENCED_SYSTEM_CHECKS = []\n")
    project.write("settings.py", 'PGQ = {"DASHBOARD": {"READ_ONLY": True}}\n')
    printed = project.manage("check").stderr
    assert "(pgq_sql.W007) psycopg2 is installed" in printed
    assert '(pgq_sql.W008) PGQ["DASHBOARD"] is set, but no URL' in printed

    project.write(
        "urls.py",
        """
        from django.urls import include, path, re_path

        urlpatterns = [re_path("", lambda _: None), path("jobs", include("pgq_sql.django.urls"))]
        """,
    )
    project.write("settings.py", BACKEND + 'ROOT_URLCONF = "urls"\n')
    printed = project.manage("check", "--deploy").stderr
    for text in ("end in a slash", "hides the dashboard"):
        assert text in printed
