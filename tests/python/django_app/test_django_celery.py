"""`shared_task` uses Django's tasks and transactions."""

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


def test_djangos_runner(tmp_path, server, database):
    project = Project(tmp_path, server.dsn(conninfo_to_dict(database)["dbname"]))
    project.write("shop/tasks.py", TASKS)
    project.write("shop/tests.py", TESTS)
    assert "Ran 11 tests" in project.manage("test", "shop.tests").stderr


def test_check_names_the_ignored_settings_once_the_adapter_is_used(tmp_path, database):
    project = Project(tmp_path, database)
    project.write("settings.py", "CELERY_BEAT_SCHEDULE = {'daily': {}}; CELERY_TASK_ROUTES = {}")
    assert "W010" not in project.manage("check").stderr

    project.write("shop/tasks.py", TASKS)
    report = project.manage("check").stderr

    assert "ignores CELERY_BEAT_SCHEDULE" in report
    assert "tasks.schedule" in report
    assert "CELERY_TASK_ROUTES" not in report
