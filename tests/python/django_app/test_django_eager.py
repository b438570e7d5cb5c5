"""One line in the settings makes a project's tests run each job when it is enqueued."""

import pytest
from psycopg.conninfo import conninfo_to_dict

from support.integrations.django_project import Project

SETTINGS = """
from pgq_sql.testing import eager

eager(reraise=True)
TASKS = {"default": {"BACKEND": "pgq_sql.django.backend.PgqBackend"}}
"""

MODELS = """
from django.db import models

class Note(models.Model):
    n = models.IntegerField(unique=True)
"""

TASKS = """
from django.db import transaction
from pgq_sql.django import atomic_ack, tasks

from .models import Note

try:
    from django.tasks import task
except ImportError:
    from django_tasks import task

@tasks.task()
@atomic_ack
def write(n: int) -> None:
    Note.objects.create(n=n)

@tasks.task(queue="other")
async def write_async(n: int) -> None:
    await Note.objects.acreate(n=n)

@tasks.task()
def write_after_commit(n: int) -> None:
    with transaction.atomic():
        transaction.on_commit(lambda: write.enqueue(n))

@task
def count():
    return Note.objects.count()
"""

TESTS = """
import asyncio
from concurrent.futures import ThreadPoolExecutor

from django.db import IntegrityError, connection, transaction
from django.test import TestCase, TransactionTestCase
from pgq_sql.django.testing import assert_enqueued, assert_not_enqueued, drain
from pgq_sql.testing import eager

from .tasks import *

def notes():
    return sorted(Note.objects.values_list("n", flat=True))

class Shared:
    def test_every_kind_of_task(self):
        for n, one in enumerate([write, write_async, write_after_commit], 1):
            one.enqueue(n)
            self.assertEqual(len(notes()), n)
        (result := count.enqueue()).refresh()
        self.assertEqual(result.return_value, 3)
        assert_not_enqueued()

    def test_a_rollback_undoes_the_run(self):
        with transaction.atomic():
            write.enqueue(1)
            write_after_commit.enqueue(2)
            self.assertEqual(notes(), [1, 2])
            transaction.set_rollback(True)
        self.assertEqual(notes(), [])
        assert_not_enqueued()

    def test_a_failure(self):
        write.enqueue(1)
        with self.assertRaises(IntegrityError):
            write.using(max_attempts=1).enqueue(1)
        write.enqueue(2)
        self.assertEqual(notes(), [1, 2])

    def test_disabled(self):
        with eager(False):
            write.enqueue(1)
            assert_enqueued(task=write)
            self.assertEqual(drain().acked, 1)

    async def test_async(self):
        await asyncio.gather(write.async_enqueue(1), write_async.async_enqueue(2))
        await (result := await count.aenqueue()).arefresh()
        self.assertEqual(result.return_value, 2)

class RolledBack(Shared, TestCase):
    def test_on_commit(self):
        with self.captureOnCommitCallbacks(execute=True):
            transaction.on_commit(lambda: write.enqueue(1))
            write.enqueue(2)
            self.assertEqual(notes(), [2])
        self.assertEqual(notes(), [1, 2])

class Flushed(Shared, TransactionTestCase):
    def test_on_commit(self):
        with transaction.atomic():
            transaction.on_commit(lambda: write.enqueue(1))
            write.enqueue(2)
            self.assertEqual(notes(), [2])
        self.assertEqual(notes(), [1, 2])

    def test_threads(self):
        def request(n):
            with transaction.atomic():
                write.enqueue(n)
                transaction.set_rollback(n % 2 == 1)
            connection.close()

        with ThreadPoolExecutor(3) as threads:
            list(threads.map(request, range(6)))
        self.assertEqual(notes(), [0, 2, 4])
"""

MIGRATION = """
from django.db import migrations, models

from shop.tasks import write

class Migration(migrations.Migration):
    operations = [
        migrations.RunPython(lambda *_: write.enqueue(1)),
        migrations.CreateModel(
            "Note", [("id", models.BigAutoField(primary_key=True)), ("n", models.IntegerField())]
        ),
    ]
"""

AFTER_MIGRATION = """
from django.test import TestCase

from .tasks import Note, write

class Tests(TestCase):
    def test_the_next_enqueue_runs_the_job(self):
        self.assertEqual(Note.objects.count(), 0)
        write.enqueue(2)
        self.assertEqual(Note.objects.count(), 2)
"""


@pytest.fixture
def shop(tmp_path, server, database):
    """A project whose role may create databases."""
    project = Project(tmp_path, server.dsn(conninfo_to_dict(database)["dbname"]))
    project.write("settings.py", SETTINGS)
    project.write("shop/models.py", MODELS)
    project.write("shop/tasks.py", TASKS)
    return project


@pytest.mark.lab
def test_djangos_runner(shop):
    shop.write("shop/tests.py", TESTS)
    assert "Ran 13 tests" in shop.manage("test", "shop.tests").stderr


@pytest.mark.lab
def test_pytest_django(shop):
    shop.write("shop/tests.py", TESTS)
    assert "13 passed" in shop.python("-m", "pytest", "-q", "--ds=settings", "shop/tests.py").stdout


def test_a_migration_runs_no_job(shop):
    shop.write("shop/migrations/__init__.py", "")
    shop.write("shop/migrations/0001_initial.py", MIGRATION)
    shop.write("shop/tests.py", AFTER_MIGRATION)
    assert "Ran 1 test" in shop.manage("test", "shop.tests").stderr
