"""`manage.py test --parallel` gives each process its own databases, as it does without the app."""

import pytest
from psycopg.conninfo import conninfo_to_dict

from support.integrations.django_project import Project

SETTINGS = """
import multiprocessing

# Only forked children inherit connections. Python 3.14 and `Project.manage` select another method.
multiprocessing.set_start_method("fork", force=True)
ROOT_URLCONF = "urls"
SQLITE = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
"""

URLS = """
from django.http import HttpResponse
from django.urls import path

urlpatterns = [path("", lambda request: HttpResponse("hello"))]
"""

TASKS = """
from pgq_sql.django import tasks

@tasks.task()
def greet() -> None: ...
"""

TESTS = """
from django.db import connections
from django.test import TestCase, TransactionTestCase
from pgq_sql.django.testing import drain

from .tasks import greet

class Cases:
    databases = "__all__"

    def test_page(self):
        self.assertEqual(self.client.get("/").content, b"hello")

    def test_queue(self):
        for connection in connections.all():
            if connection.vendor == "postgresql":
                connection.ensure_connection()
                self.assertRegex(connection.connection.info.dbname, r"^test_.*_[12]$")
                greet.enqueue()
                self.assertEqual(drain(reraise=True).acked, 1)

class RolledBack(Cases, TestCase):
    pass

class Flushed(Cases, TransactionTestCase):
    pass
"""

DATABASES = {
    "only SQLite": 'DATABASES = {"default": SQLITE}',
    "a pool, and SQLite as a second alias": """
        DATABASES["default"]["OPTIONS"] = {"pool": {"min_size": 1, "max_size": 2, "timeout": 20}}
        DATABASES["lite"] = SQLITE
    """,
    "a pool with a connection class": """
        import psycopg
        pool = {"min_size": 1, "max_size": 2, "connection_class": psycopg.Connection}
        DATABASES["default"]["OPTIONS"] = {"pool": pool}
    """,
}


@pytest.fixture
def project(tmp_path, server, empty_database):
    """A project whose role may create databases."""
    return Project(tmp_path, server.dsn(conninfo_to_dict(empty_database)["dbname"]))


@pytest.mark.parametrize("databases", DATABASES)
def test_a_projects_tests_pass(project, databases):
    project.write("settings.py", SETTINGS)
    project.write("settings.py", DATABASES[databases])
    project.write("urls.py", URLS)
    project.write("shop/tasks.py", TASKS)
    project.write("shop/tests.py", TESTS)
    done = project.manage("test", "--parallel=2", "--noinput")
    assert "Cloning test database" in done.stderr
    assert "Ran 4 tests" in done.stderr
