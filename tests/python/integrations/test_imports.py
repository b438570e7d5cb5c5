"""A program loads only the parts of the worker that it needs."""

import subprocess
import sys
import typing
from datetime import timedelta

import pytest

from pgq_sql import metrics, tasks, worker

PRELUDE = """
import atexit, sys
atexit.register(lambda: print(*sys.modules))
dsn = sys.argv[1]
"""
DEFINITIONS = {
    "_application",
    "_job",
    "_job._consumers",
    "_job._outcomes",
    "_options",
    "_runtime",
    "_runtime._timings",
    "_status",
}
"""The modules that define consumers, outcomes and schedules."""
LOOP = (
    "_worker",
    "_core",
    "_runners",
    "_services",
    "_host",
    "_steps",
    "_process",
)

TASKS = """
from datetime import timedelta
from pgq_sql import Client, DeadLetter, Retry
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.tracing import traced

with Client(dsn) as client:
    tasks = Tasks(client, middleware=[traced])

    @tasks.task(timeout=timedelta(seconds=5), dead_letter_on=(KeyError,))
    def add(n: int) -> int: ...

    tasks.schedule(add.prepare(1), cron="@daily")
    tasks.create_queues()
    add.enqueue(2)
"""
DJANGO = """
import django
from django.conf import settings
from psycopg.conninfo import conninfo_to_dict

options = conninfo_to_dict(dsn)
database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname")}
settings.configure(
    DATABASES={"default": {**database, "OPTIONS": options}}, INSTALLED_APPS=["pgq_sql.django"]
)
django.setup()
import pgq_sql.django.backend
from pgq_sql.django import atomic_ack, tasks

@tasks.task()
@atomic_ack
def add(n: int) -> int: ...

tasks.create_queues()
add.enqueue(2)
"""
HANDLERS = """
from pgq_sql import Batch, RunningJob
from pgq_sql.metrics import timed

@timed
def handle(job: RunningJob): ...
"""
WITHOUT_LAYERS = """
sys.modules["pgq_sql.worker._steps"] = sys.modules["pgq_sql.worker._process"] = None
"""
THREADS = """
from pgq_sql import Client, Worker

with Client(dsn) as client:
    Worker(client, {"q": id}).run(until_idle=True)
"""
COROUTINES = """
import asyncio
from pgq_sql import AsyncClient, AsyncWorker

async def main():
    async with AsyncClient(dsn) as client:
        await AsyncWorker(client, {"q": lambda job: asyncio.sleep(0)}).run(until_idle=True)

asyncio.run(main())
"""
COMMAND = """
from pgq_sql.cli import main

handlers = {"q": id}
sys.argv[1:] = ["worker", "__main__:handlers", "--until-idle", "--dsn", dsn]
main()
"""


def worker_modules(program, database):
    command = [sys.executable, "-c", PRELUDE + program, database]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    prefix = "pgq_sql.worker."
    names = {name.removeprefix(prefix) for name in result.stdout.split() if name.startswith(prefix)}
    # These are empty modules, through which earlier pickles load.
    former = ("_consumers", "_schedules", "_settlements", "_handlers")
    return {name for name in names if not name.startswith(former)}


@pytest.mark.parametrize("program", [TASKS, DJANGO], ids=["tasks", "django"])
def test_a_producer_loads_only_definitions(database, program):
    assert worker_modules(program, database) == DEFINITIONS


def test_a_module_of_handlers_does_not_load_the_loop(database):
    assert [name for name in worker_modules(HANDLERS, database) if name.startswith(LOOP)] == []


@pytest.mark.parametrize(
    "program", [THREADS, COROUTINES, COMMAND], ids=["threads", "coroutines", "command"]
)
def test_plain_jobs_run_without_the_layers_for_steps_and_processes(database, client, program):
    job = client.enqueue("q", keep_done=timedelta(hours=1))
    assert "_core" in worker_modules(WITHOUT_LAYERS + program, database)
    assert client.get_job(job.job_id).state == "done"


def test_a_child_process_loads_neither_the_loop_nor_the_command_line(database):
    program = """
import pgq_sql.__main__, pgq_sql.tasks._handlers, pgq_sql.worker._process._child
assert "typer" not in sys.modules
"""
    assert not {"_core", "_services"} & worker_modules(program, database)


def test_the_first_step_loads_its_layer(database, client):
    client.enqueue("q")
    program = THREADS.replace("id}", "lambda job: job.step('s', int)}")
    assert "_steps" in worker_modules(program, database)


def test_every_name_of_the_worker_can_be_listed_imported_and_patched(database):
    program = """
from unittest import mock
import pgq_sql.worker as package

assert set(package.__all__) <= set(dir(package))
with mock.patch("pgq_sql.worker.Worker") as patched:
    assert package.Worker is patched
from pgq_sql.worker import *
assert Worker.__name__ == "Worker"
"""
    assert "_worker" in worker_modules(program, database)


def test_annotations_that_name_the_worker_can_be_evaluated():
    hints = typing.get_type_hints
    assert hints(tasks.Tasks.worker)["return"] is worker.Worker
    assert hints(tasks.Tasks.async_worker)["return"] is worker.AsyncWorker
    assert hints(tasks.current_job)["return"] is worker.RunningJob
    assert hints(tasks.async_current_job)["return"] is worker.AsyncRunningJob
    assert hints(metrics.WorkerMetrics.__init__)["workers"] == worker.Worker | worker.AsyncWorker
