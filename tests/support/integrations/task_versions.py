"""Writes versions of a task into a Django project, as a typed, a Django or a Celery task."""

from dataclasses import dataclass

KINDS = ("typed", "django", "celery")

SETTINGS = """
BACKEND = "pgq_sql.django.backend.PgqBackend"
TASKS = {"default": {"BACKEND": BACKEND, "QUEUES": [], "OPTIONS": {"RETRY": True}}}
"""

IMPORTS = """
from dataclasses import dataclass
from datetime import timedelta
from enum import StrEnum

import django
from pydantic import BaseModel

from pgq_sql.celery import shared_task
from pgq_sql.django import tasks
from pgq_sql.tasks import current_job

if django.VERSION < (6,):
    from django_tasks import task
else:
    from django.tasks import task

def replay(steps):
    job, called = current_job(), []
    for name, value in steps.items():
        job.step(name, lambda: called.append(name) or value, type=type(value))
    job.sleep("deployment", timedelta(days=1))
    return f"called {called}"
"""

DECORATORS = {
    "typed": "@tasks.task(queue={queue!r}, name={name!r})",
    "django": "@task(queue_name={queue!r})",
    "celery": "@shared_task(queue={queue!r}, name={name!r})",
}


@dataclass(frozen=True)
class Version:
    """A task and its only call, as one release of an application has them."""

    parameters: str = ""
    arguments: str = ""
    returns: str = "' '.join(f'{key}={one}' for key, one in sorted(locals().items())) or 'ran'"
    classes: str = ""
    paths: tuple[str, ...] = ("mail.send",)
    """The module and name of each definition. The release enqueues the first."""
    named_as: str | None = None
    """The earlier path whose task name is passed as `name=`."""
    queue: str = "default"


def with_steps(**steps):
    """Return a task that saves these values, sleeps, and returns the steps that a replay called."""
    return Version(returns=f"replay({steps})", queue="steps")


def write_task(project, version, kind, number):
    """Add a version to the project. `number` keeps its names apart from those of other tasks."""
    name = None
    if version.named_as:
        module, function = _names(version.named_as, number)
        name = function if kind == "typed" else f"shop.{module}.{function}"
    decorator = DECORATORS[kind].format(queue=queue_of(version, number), name=name)
    for path in version.paths:
        module, function = _names(path, number)
        project.write("shop/tasks.py", f"from . import {module}\n")
        project.write(
            f"shop/{module}.py",
            f"{IMPORTS}\n{version.classes}\n{decorator}\n"
            f"def {function}({version.parameters}):\n    return {version.returns}\n",
        )


def call_of(version, kind, number):
    """Return the code that enqueues the version's job."""
    module, function = _names(version.paths[0], number)
    method = "delay" if kind == "celery" else "enqueue"
    return f"from shop.{module} import *\n{function}.{method}({version.arguments})\n"


def queue_of(version, number):
    """Return the task's queue. A worker would serve a shared one because of the other tasks."""
    is_shared = version.queue in ("default", "steps")
    return version.queue if is_shared else f"{version.queue}{number}"


def _names(path, number):
    return [f"{part}{number}" for part in path.split(".")]
