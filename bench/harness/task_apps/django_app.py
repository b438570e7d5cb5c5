"""Django's tasks with the backend django-tasks-db and persistent connections."""

import os
from importlib import import_module

import django
from django.conf import settings
from django.core.management import call_command
from django.db import connection, transaction
from psycopg.conninfo import conninfo_to_dict

from bench.harness.task_apps import job

PROCESSES = job.PROCESSES * job.SLOTS if job.SLEEP else 1
"""A worker runs one job at a time."""
options = conninfo_to_dict(job.URL)
settings.configure(
    INSTALLED_APPS=["django_tasks_db"],
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.postgresql",
            "NAME": options.pop("dbname"),
            "OPTIONS": options,
            "CONN_MAX_AGE": None,
        }
    },
    TASKS={"default": {"BACKEND": "django_tasks_db.DatabaseBackend"}},
)
django.setup()
api = import_module("django.tasks" if django.VERSION >= (6,) else "django_tasks")


@api.task  # type: ignore[untyped-decorator]
def task(number: int, address: str) -> None:
    """Run the job. A worker finds the task under this function's name."""
    job.handle(number, address)


def install() -> None:
    """Create the tables."""
    call_command("migrate", verbosity=0)
    connection.close()


def enqueue(number: int) -> None:
    """Enqueue one job."""
    task.enqueue(number, job.ARGUMENT)


def fill(jobs: int) -> None:
    """Enqueue a backlog."""
    with transaction.atomic():
        for number in range(jobs):
            enqueue(number)


def unfinished() -> int:
    """Count the unfinished jobs."""
    return job.count("django_tasks_database_dbtaskresult where status <> 'SUCCESSFUL'")


def work() -> None:
    """Run a worker."""
    worker_id = f"--worker-id={os.getpid()}"
    call_command("db_worker", "--interval=0.25", "--no-startup-delay", worker_id, verbosity=0)
