"""A command imports only the code that it needs, and the package imports the worker on demand."""

import pickle
import subprocess
import sys

import pytest

import pgq_sql

STATS = """
import atexit, sys
atexit.register(lambda: print(*sys.modules, file=sys.stderr))
from pgq_sql.cli import main
main()
"""
UNNEEDED = (
    *("pgq_sql.worker", "pgq_sql.tasks", "pgq_sql.web", "pgq_sql.router"),
    *("starlette", "uvicorn", "jinja2"),
)


def python(*arguments):
    command = [sys.executable, "-c", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=True)


def test_stats_imports_neither_the_worker_nor_the_dashboard(database, client):
    client.create_queue("mails")
    result = python(STATS, "stats", "--dsn", database)
    assert "mails" in result.stdout
    modules = result.stderr.split()
    assert "pgq_sql.client" in modules
    assert [name for name in modules if name.startswith(UNNEEDED)] == []


def test_the_names_of_the_worker_are_listed_before_they_are_imported():
    result = python(
        "import sys, pgq_sql\n"
        "print(set(pgq_sql.__all__) <= set(dir(pgq_sql)), 'pgq_sql.worker' in sys.modules)\n"
        "print(pgq_sql.Worker.__name__)\n"
        "from pgq_sql import *\n"
        "print(AsyncWorker.__name__)"
    )
    assert result.stdout.split() == ["True", "False", "Worker", "AsyncWorker"]


def test_the_names_of_the_worker_behave_like_other_attributes():
    assert pickle.loads(pickle.dumps(pgq_sql.Worker)) is pgq_sql.Worker
    with pytest.raises(AttributeError, match="module 'pgq_sql' has no attribute 'Wroker'"):
        _ = pgq_sql.Wroker
