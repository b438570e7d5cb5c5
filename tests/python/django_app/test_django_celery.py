"""`shared_task` uses Django's tasks and transactions."""

import re

import pytest
from psycopg.conninfo import conninfo_to_dict

from support.integrations.django_project import Project

TASKS = """
from pgq_sql.celery import shared_task

@shared_task
def echo(value):
    return value
"""

TESTS = """
import asyncio

from asgiref.sync import sync_to_async
from django.db import transaction
from django.test import TestCase, TransactionTestCase
from django.utils.translation import gettext_lazy
from pgq_sql.celery import AsyncResult
from pgq_sql.django.testing import drain
from pgq_sql.testing import eager

from .tasks import echo

class Shared:
    def test_rollback(self):
        with transaction.atomic():
            echo.delay(1)
            echo.delay_on_commit(1)
            transaction.set_rollback(True)
        self.assertEqual(drain().acked, 0)

    def test_eager(self):
        with eager():
            self.assertEqual(AsyncResult(echo.delay(gettext_lazy("x")).id).get(), "x")

    async def test_coroutine(self):
        echo.delay(1)
        self.assertEqual((await sync_to_async(drain)()).acked, 1)

    def test_own_loop(self):
        async def search():
            echo.delay(1)

        asyncio.run(search())
        self.assertEqual(drain().acked, 1)

class RolledBack(Shared, TestCase):
    def test_on_commit(self):
        with self.captureOnCommitCallbacks(execute=True):
            echo.delay_on_commit(1)
        self.assertEqual(drain().acked, 1)

    def test_coroutine_commits_nothing(self):
        async def search():
            echo.delay(1)

        with transaction.atomic():
            asyncio.run(search())
            transaction.set_rollback(True)
        self.assertEqual(drain().acked, 0)

class Flushed(Shared, TransactionTestCase):
    async def test_eager_coroutine(self):
        with eager():
            self.assertTrue(await sync_to_async(echo.delay(1).successful)())
"""


def test_djangos_runner(tmp_path, server, database, template):
    project = Project(tmp_path, server.dsn(conninfo_to_dict(database)["dbname"]))
    project.clone_for_tests(template)
    project.write("shop/tasks.py", TASKS)
    project.write("shop/tests.py", TESTS)
    assert "Ran 11 tests" in project.manage("test", "shop.tests").stderr


def test_no_worker_starts_without_the_periodic_tasks_of_beat(tmp_path, database):
    project = Project(tmp_path, database)
    beat = {"CELERYBEAT_SCHEDULER": "secret", "CELERY_BEAT_SCHEDULE": {"secret": {}}}
    write_settings(project, beat | {"CELERY_BEAT_SCHEDULER": None, "CELERY_TASK_ROUTES": {}})
    assert reported(project) == []

    project.write("shop/tasks.py", TASKS)
    project.manage("migrate")
    report = project.manage("pgq", "worker", "--until-idle", status=1).stderr
    assert re.findall(r"\(pgq_sql.(\w+)\) pgq_sql.celery ignores (\w+)", report) == [
        ("E005", name) for name in beat
    ]
    assert "tasks.schedule" in report
    assert "secret" not in report

    write_settings(project, beat | {"SILENCED_SYSTEM_CHECKS": ["pgq_sql.E005"]})
    project.manage("pgq", "worker", "--until-idle")


def reported(project, *arguments):
    """Return the id, the setting and the hint of each message about an ignored setting."""
    report = project.manage("check", *arguments).stderr
    assert "secret" not in report
    return re.findall(r"\(pgq_sql\.(\w+)\) pgq_sql.celery ignores (\w+)\n\s+HINT: (.*)", report)


def write_settings(project, values):
    project.write("settings.py", "".join(f"{name} = {one!r}\n" for name, one in values.items()))


def test_other_settings_are_not_named(tmp_path, database):
    project = Project(tmp_path, database)
    project.write("shop/tasks.py", TASKS)
    write_settings(project, {"CELERY_BROKER_URL": "secret", "CELERY_TASK_ALWAYS_EAGER": False})

    assert reported(project) == []


def test_a_setting_with_a_warning_is_named_once(tmp_path, database):
    project = Project(tmp_path, database)
    project.write("shop/tasks.py", TASKS)
    write_settings(project, {"CELERY_TASK_DEFAULT_QUEUE": "mail"})

    assert reported(project) == [
        ("W010", "CELERY_TASK_DEFAULT_QUEUE", "Give each task its queue=.")
    ]


def test_settings_are_named_if_only_the_views_import_the_adapter(tmp_path, database):
    project = Project(tmp_path, database)
    project.write("urls.py", TASKS + "urlpatterns = []")
    values = {"CELERY_TIMEZONE": "Asia/Tokyo", "CELERY_TASK_TIME_LIMIT": 5}
    write_settings(project, {"ROOT_URLCONF": "urls", **values})

    found = reported(project, "--tag", "pgq_sql")  # without Django's check of the URLs

    assert sorted(one[:2] for one in found) == list(zip(("I003", "W010"), values, strict=True))


@pytest.mark.parametrize(("zone", "is_reported"), [("Europe/Berlin", False), ("UTC", True)])
def test_check_names_a_zone_other_than_djangos(tmp_path, database, zone, is_reported):
    project = Project(tmp_path, database)
    project.write("shop/tasks.py", TASKS)
    write_settings(project, {"TIME_ZONE": "Europe/Berlin", "CELERY_TIMEZONE": zone})

    assert [one[:2] for one in reported(project)] == [("I003", "CELERY_TIMEZONE")] * is_reported


ADMIN_SETTINGS = """
TIME_ZONE = "Europe/Berlin"
ROOT_URLCONF = "urls"
ALLOWED_HOSTS = ["testserver"]
STATIC_URL = "/static/"
INSTALLED_APPS += [
    f"django.contrib.{app}" for app in ("admin", "auth", "contenttypes", "messages", "sessions")
]
MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
]
TEMPLATES = [{
    "BACKEND": "django.template.backends.django.DjangoTemplates",
    "APP_DIRS": True,
    "OPTIONS": {"context_processors": [
        "django.template.context_processors.request",
        "django.contrib.auth.context_processors.auth",
        "django.contrib.messages.context_processors.messages",
    ]},
}]
"""

ADMIN_URLS = """
from django.contrib import admin
from django.urls import path
from shop.models import Report

admin.site.register(Report)
urlpatterns = [path("", admin.site.urls)]
"""

REPORT_TASK = """
from pgq_sql.celery import shared_task
from .models import Report

@shared_task
def send_report(pk):
    print("sent", Report.objects.get(pk=pk).cron)
"""

ADMINISTRATOR = """
from django.contrib.auth.models import User
from django.db import transaction
from django.test import Client
from pgq_sql.django import client, tasks
from shop.models import Report

def schedules():
    return [(one.name, one.cron, one.timezone) for one in client.list_schedules()]

browser = Client()
browser.force_login(User.objects.create_superuser("admin"))

for invalid in ("", "daily", "61 * * * *"):
    page = browser.post("/shop/report/add/", {"cron": invalid})
    assert "cron" in page.context_data["adminform"].form.errors
assert schedules() == []

browser.post("/shop/report/add/", {"cron": "0 7 * * *"})
browser.post("/shop/report/1/change/", {"cron": "0 8 * * *"})
with transaction.atomic():
    Report.objects.create(cron="0 9 * * *")
    transaction.set_rollback(True)
assert schedules() == [("report 1", "0 8 * * *", "Europe/Berlin")], schedules()

client.run_schedule("report 1")
tasks.worker().run(until_idle=True)
assert len(schedules()) == 1

browser.post("/shop/report/", {"action": "delete_selected", "_selected_action": 1, "post": "yes"})
assert schedules() == []
"""
REPORT_MODEL = """
from django.core.exceptions import ValidationError
from django.db import models, transaction
from django.db.models.signals import post_delete, post_save
from django.dispatch import receiver
from pgq_sql import InvalidArgument
from pgq_sql.django import client

class Report(models.Model):
    cron = models.CharField(max_length=100)

    def clean(self):
        try:
            with transaction.atomic():
                client.next_runs(self.cron)
        except InvalidArgument as error:
            raise ValidationError({"cron": str(error)}) from error

@receiver(post_save, sender=Report)
def schedule(instance, **kwargs):
    from .tasks import send_report

    call = send_report.prepare(instance.pk)
    client.schedule(f"report {instance.pk}", call, cron=instance.cron)

@receiver(post_delete, sender=Report)
def unschedule(instance, **kwargs):
    client.unschedule(f"report {instance.pk}")
"""


def test_schedules_that_administrators_edit(tmp_path, database):
    project = Project(tmp_path, database)
    project.write("settings.py", ADMIN_SETTINGS)
    project.write("urls.py", ADMIN_URLS)
    project.write("shop/models.py", REPORT_MODEL)
    project.write("shop/tasks.py", REPORT_TASK)
    project.manage("makemigrations", "shop")
    project.manage("migrate")

    assert "sent 0 8 * * *" in project.script(ADMINISTRATOR).stdout
