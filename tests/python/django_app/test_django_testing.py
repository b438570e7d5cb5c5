"""A project's tests see their own jobs, run them, and leave none behind."""

import psycopg
import pytest
from psycopg import sql
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client
from support.integrations.django_project import Project

SETTINGS = """
from datetime import timedelta

PGQ = {"QUEUES": {"default": {"retry_delay": timedelta(hours=1), "retry_jitter": (1, 1)}}}
TASKS = {"default": {"BACKEND": "pgq_sql.django.backend.PgqBackend"}}
"""

MODELS = """
from django.db import models

class Note(models.Model):
    n = models.IntegerField(unique=True)
"""

TASKS = """
from datetime import timedelta

from django.db import transaction
from pgq_sql.django import atomic_ack, tasks
from pgq_sql.tasks import current_job

from .models import Note

try:
    from django.tasks import signals, task
except ImportError:
    from django_tasks import signals, task

KEEP = timedelta(minutes=5)

@tasks.task(keep_done=KEEP)
def write(n: int) -> int:
    Note.objects.create(n=n)
    return Note.objects.count()

@tasks.task(keep_done=KEEP)
async def write_async(n: int) -> int:
    await Note.objects.acreate(n=n)
    return await Note.objects.acount()

@tasks.task(keep_done=KEEP)
def wait_for_write(n: int) -> int:
    return write_async.enqueue(n).result()

@tasks.task()
def write_after_commit(n: int) -> None:
    with transaction.atomic(durable=True):
        transaction.on_commit(lambda: write.enqueue(n))

@tasks.task()
def write_with_ack(n: int) -> None:
    with current_job().transaction() as conn:
        conn.execute("insert into shop_note (n) values (%s)", [n])

@task
@atomic_ack
def write_plain(n):
    Note.objects.create(n=n)

@tasks.task()
@atomic_ack
def write_typed(n: int) -> None:
    Note.objects.create(n=n)

@task
def call_others():
    write_plain.call(1)
    write_typed(2)
    with atomic_ack():
        Note.objects.create(n=3)
    raise ValueError

@task
async def write_plain_async(n):
    await Note.objects.acreate(n=n)
"""

TESTS = """
from django.test import SimpleTestCase, TestCase, TransactionTestCase
from pgq_sql.django import client
from pgq_sql.django.testing import *
from pgq_sql.tasks import Tasks

from .models import Note
from .tasks import *

class Shared:
    def setUp(self):
        self.assertEqual((client.list_jobs(), Note.objects.count()), ([], 0))

    def test_every_kind_of_task(self):
        Note.objects.create(n=0)
        kinds = write, write_async, write_after_commit, write_with_ack
        for n, one in enumerate([*kinds, write_plain, write_plain_async], 1):
            one.enqueue(n)
        assert_enqueued(n=6)
        with self.assertRaisesRegex(AssertionError, "expected no jobs"):
            assert_not_enqueued(task=write)
        self.assertEqual(drain(reraise=True).acked, 7)
        self.assertEqual(Note.objects.count(), 7)

    def test_failed_statement(self):
        for n in (1, 1, 2):
            write.enqueue(n)
        self.assertEqual([run.outcome for run in drain().runs], ["acked", "retried", "acked"])
        self.assertEqual(Note.objects.count(), 2)
        write.using(autocommit=True).enqueue(3)
        Tasks(client).task()(write.__wrapped__).using(autocommit=True).enqueue(4)
        client.pause_queue("default")

    def test_waits(self):
        with drain_on_wait(reraise=True):
            self.assertEqual(wait_for_write.enqueue(1).result(), 1)

    async def test_async(self):
        await Note.objects.acreate(n=0)
        await write.async_enqueue(1)
        await write_async.using(autocommit=True).async_enqueue(2)
        await write_plain.aenqueue(3)
        await async_assert_enqueued(n=3)
        self.assertEqual((await async_drain(reraise=True)).acked, 3)
        await async_assert_not_enqueued()
        async with async_drain_on_wait(reraise=True):
            self.assertEqual(await (await wait_for_write.async_enqueue(4)).async_result(), 5)

class RolledBack(Shared, TestCase):
    def test_only_the_running_task_acks(self):
        def receiver(task_result, **_):
            statuses.append(task_result.status)

        statuses = []
        signals.task_finished.connect(receiver)
        self.addCleanup(signals.task_finished.disconnect, receiver)
        call_others.enqueue()
        self.assertEqual((drain().acked, Note.objects.count()), (1, 3))
        self.assertEqual(statuses, ["SUCCESSFUL"])

class Flushed(Shared, TransactionTestCase):
    pass

class FlushedWithoutSignal(Shared, TransactionTestCase):
    available_apps = ["pgq_sql.django", "shop"]
    test_every_kind_of_task = test_async = None

class WithoutDatabase(SimpleTestCase):
    def test_nothing_reaches_a_database(self):
        for call in (drain, enqueued, lambda: write.using(autocommit=True).enqueue(1)):
            with self.assertRaisesRegex((AssertionError, RuntimeError), "not allowed"):
                call()
"""

FUNCTIONS = """
import pytest
from pgq_sql.django import client
from pgq_sql.django.testing import drain

from .tasks import write

MARKS = [pytest.mark.django_db(transaction=flush) for flush in (False, False, True, True)]

@pytest.mark.parametrize("_", [pytest.param(n, marks=mark) for n, mark in enumerate(MARKS)])
def test_marked(_):
    assert client.list_jobs() == []
    write.enqueue(1)
    assert drain(reraise=True).acked == 1
    write.enqueue(2)

def test_unmarked():
    for call in (drain, lambda: write.using(autocommit=True).enqueue(1)):
        with pytest.raises(RuntimeError, match="not allowed"):
            call()
"""

PYTEST = "-m", "pytest", "-q", "--ds=settings", "--tb=short", "shop/test_functions.py"


@pytest.fixture
def shop(tmp_path, server, database):
    """A project whose role may create databases. Its tests must not change its own database."""
    project = Project(tmp_path, server.dsn(conninfo_to_dict(database)["dbname"]))
    project.write("settings.py", SETTINGS)
    files = {"models": MODELS, "tasks": TASKS, "tests": TESTS, "test_functions": FUNCTIONS}
    for name, text in files.items():
        project.write(f"shop/{name}.py", text)
    with Client(project.dsn) as client:
        client.create_queue("default")
        job = client.enqueue("default", {})
        yield project
        assert [(one.job_id, one.state) for one in client.list_jobs()] == [(job.job_id, "ready")]


def test_djangos_runner(shop):
    assert "Ran 12 tests" in shop.manage("test", "shop.tests").stderr


@pytest.mark.lab
def test_pytest_django(shop):
    assert "5 passed" in shop.python(*PYTEST).stdout


@pytest.mark.lab
def test_parallel_runs_on_kept_databases(shop):
    name = conninfo_to_dict(shop.dsn)["dbname"]
    try:
        for _ in range(2):
            # `shop.manage` passes on the start method "forkserver", which Django 5 cannot use.
            done = shop.python("manage.py", "test", "shop.tests", "--parallel=2", "--keepdb")
            assert "Ran 12 tests" in done.stderr
    finally:
        with psycopg.connect(shop.dsn, autocommit=True) as conn:
            for suffix in ("", "_1", "_2"):
                kept = sql.Identifier(f"test_{name}{suffix}")
                conn.execute(sql.SQL("drop database if exists {} with (force)").format(kept))


@pytest.mark.lab
def test_xdist(shop):
    assert "17 passed" in shop.python(*PYTEST, "shop/tests.py", "-n2").stdout
