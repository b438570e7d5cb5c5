"""Both kinds of task use steps with the ORM, in tests and in workers."""

from psycopg.conninfo import conninfo_to_dict

from support.integrations.django_project import Project

SETTINGS = """
TASKS = {"default": {"BACKEND": "pgq_sql.django.backend.PgqBackend", "OPTIONS": {"RETRY": True}}}
DATABASES["other"] = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
"""

MODELS = """
from django.db import models

class Note(models.Model):
    n = models.IntegerField()
"""

TASKS = """
from contextlib import nullcontext
from datetime import timedelta

from django.db import connection, transaction
from pgq_sql import StepFailed
from pgq_sql.django import atomic_ack, tasks
from pgq_sql.tasks import async_current_job, current_job

from .models import Note

try:
    from django.tasks import signals, task
except ImportError:
    from django_tasks import signals, task

HOUR = timedelta(hours=1)
finished = []

def record(task_result, **_):
    finished.append(task_result.status)

signals.task_finished.connect(record)

def write(fail: bool) -> int:
    job = current_job()
    job.step("plain", lambda: Note.objects.create(n=0).pk)
    with transaction.atomic():
        job.step("atomic", lambda: Note.objects.create(n=1).pk)
        if fail and job.attempt == 1:
            raise OSError
    if fail and job.attempt == 2:
        Note.objects.create(n=None)
    job.sleep("nap", HOUR)
    return job.wait_for("go", HOUR)

typed = tasks.task(keep_done=HOUR)(write)

@task
def standard(fail):
    return write(fail)

@task
async def coroutine(fail):
    job = async_current_job()

    async def create():
        await Note.objects.abulk_create([Note(n=0), Note(n=1)])

    await job.step("create", create)
    await job.sleep("nap", HOUR)
    return await job.wait_for("go", HOUR)

@tasks.task()
def compensate(in_block: bool) -> None:
    job, fail = current_job(), lambda: Note.objects.create(n=None).pk
    job.step("before", lambda: Note.objects.create(n=0).pk)
    try:
        with transaction.atomic() if in_block else nullcontext():
            job.step("fail", fail, conn=connection if in_block else None, max_attempts=2)
    except StepFailed:
        job.step("after", lambda: Note.objects.create(n=1).pk)

@tasks.task()
def unsaveable(alias: str, method: str) -> None:
    with transaction.atomic(alias):
        getattr(current_job(), method)("write", lambda *_: finished.append("ran"))

@tasks.task()
@atomic_ack
def acking() -> None:
    for n in (0, 1):
        current_job().step(str(n), lambda: Note.objects.create(n=n).pk)
    if current_job().attempt == 1:
        raise OSError

@tasks.task()
def wait_in_block() -> None:
    with transaction.atomic():
        current_job().wait_for("go")
"""

TESTS = """
import asyncio
from datetime import timedelta

from django.db import transaction
from django.test import TestCase, TransactionTestCase
from pgq_sql.django import client, tasks
from pgq_sql.django.testing import async_drain, drain

from .models import Note
from .tasks import acking, compensate, coroutine, finished, standard, typed
from .tasks import unsaveable, wait_in_block

class Shared:
    databases = {"default", "other"}

    def setUp(self):
        finished.clear()

    def assert_written_once(self):
        self.assertEqual(sorted(Note.objects.values_list("n", flat=True)), [0, 1])

    def test_typed_task(self):
        job = typed.enqueue(True)
        drained = drain(with_scheduled=True)
        self.assertEqual((drained.retried, drained.waits), (2, {job.job_id: "go"}))
        client.signal(job.job_id, "go", 7)
        self.assertEqual(drain(reraise=True).acked, 1)
        self.assert_written_once()

    def test_a_waiting_task_has_not_finished(self):
        client.alter_queue("default", max_attempts=1)
        self.addCleanup(client.alter_queue, "default", max_attempts=20)
        for one in (standard, coroutine):
            result = one.enqueue(False)
            drain(with_scheduled=True, reraise=True)
            result.refresh()
            self.assertEqual((result.status, result.errors, finished), ("READY", [], []))
            client.signal(int(result.id), "go", 7)
            drain(reraise=True)
            result.refresh()
            self.assertEqual((result.return_value, finished), (7, ["SUCCESSFUL"]))
            self.assert_written_once()
            Note.objects.all().delete()
            finished.clear()

    async def test_a_timeout_fails_the_task_despite_retries(self):
        for one in (standard, coroutine):
            result = await one.aenqueue(False)
            await async_drain(time_out=["nap", "go"])
            await result.arefresh()
            self.assertEqual(result.status, "FAILED")
        self.assertEqual(finished, ["FAILED"] * 2)

    def test_a_step_with_its_own_attempts(self):
        for in_block in (False, True):
            compensate.enqueue(in_block)
            drained = drain(with_scheduled=True, reraise=True)
            self.assertEqual((drained.released, drained.acked), (1, 1))
            self.assert_written_once()
            Note.objects.all().delete()

    def test_a_step_that_cannot_be_saved_in_the_block_does_not_run(self):
        unsaveable.enqueue("other", "step")
        unsaveable.enqueue("default", "transactional_step")
        runs = drain(with_scheduled=True).runs
        self.assertEqual(([run.outcome for run in runs], finished), (["dead"] * 2, []))
        for run in runs:
            self.assertIn("cannot be saved in atomic()", str(run.exception))

    def test_the_blocks_of_the_caller_of_a_drain_do_not_count(self):
        with transaction.atomic("other"):
            acking.enqueue()
            self.assertEqual(drain(with_scheduled=True).acked, 1)
        self.assert_written_once()

    def test_wait_in_a_block_that_is_rolled_back(self):
        job = wait_in_block.enqueue()
        self.assertEqual(drain().waits, {job.job_id: "go"})
        client.signal(job.job_id, "go")
        self.assertEqual(drain().acked, 1)

class InTransaction(Shared, TestCase):
    pass

class Committed(Shared, TransactionTestCase):
    def test_a_rollback_undoes_the_steps_in_workers(self):
        for run in (
            lambda: tasks.worker().run(until_idle=True),
            lambda: asyncio.run(tasks.async_worker().run(until_idle=True)),
            lambda: tasks.worker(processes=1).run(until_idle=True),
        ):
            job = acking.using(retry_delay=timedelta(0)).enqueue()
            run()
            self.assertEqual(job.status(), "done")
            self.assert_written_once()
            Note.objects.all().delete()

    def test_worker(self):
        result = standard.enqueue(False)
        for name in ("nap", "go"):
            tasks.worker().run(until_idle=True)
            self.assertEqual((client.signal(int(result.id), name), finished), ("delivered", []))
        tasks.worker().run(until_idle=True)
        self.assertEqual(finished, ["SUCCESSFUL"])
        self.assert_written_once()
"""


def test_steps(tmp_path, server, database, template):
    project = Project(tmp_path, server.dsn(conninfo_to_dict(database)["dbname"]))
    project.clone_for_tests(template)
    project.write("settings.py", SETTINGS)
    for name, text in {"models": MODELS, "tasks": TASKS, "tests": TESTS}.items():
        project.write(f"shop/{name}.py", text)

    assert "Ran 16 tests" in project.manage("test", "shop.tests").stderr
