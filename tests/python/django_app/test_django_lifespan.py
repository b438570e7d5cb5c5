"""`PGQ["LIFESPAN"]` gives the project's tasks a lifespan, in a worker and in a test."""

from psycopg.conninfo import conninfo_to_dict

from support.integrations.django_project import Project

TASKS = """
import asyncio
from contextlib import asynccontextmanager

from django.contrib.contenttypes.models import ContentType
from pgq_sql.django import tasks

@asynccontextmanager
async def lifespan():
    await ContentType.objects.acount()
    yield asyncio.get_running_loop()
    print("shut down")

@tasks.task()
async def count() -> None:
    assert tasks.state() is asyncio.get_running_loop()
    print("found", await ContentType.objects.filter(app_label="uncommitted").acount())
"""

TESTS = """
from django.contrib.contenttypes.models import ContentType
from django.test import TestCase
from pgq_sql.django.testing import drain

from .tasks import count

class Tests(TestCase):
    def test_the_task_runs_in_the_transaction(self):
        ContentType.objects.create(app_label="uncommitted", model="row")
        count.enqueue()
        drain(reraise=True)
"""

SETTINGS = """
INSTALLED_APPS += ["django.contrib.contenttypes"]
PGQ = {"LIFESPAN": "shop.tasks.lifespan"}
"""


def test_a_worker_and_a_test_run_the_lifespan(tmp_path, server, database, template):
    project = Project(tmp_path, server.dsn(conninfo_to_dict(database)["dbname"]))
    project.clone_for_tests(template)
    for path, text in {"settings": SETTINGS, "shop/tasks": TASKS, "shop/tests": TESTS}.items():
        project.write(f"{path}.py", text)
    project.manage("migrate")
    project.script("from shop.tasks import count; count.enqueue()")
    assert "found 0\nshut down\n" in project.manage("pgq", "worker", "--until-idle").stdout
    assert "found 1\nshut down\n" in project.manage("test", "shop.tests").stdout
