"""Reads the settings of the queue, the task and the worker from each page."""

import ast
import json
import re
import runpy
import shlex
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import partial

from lab.week.embedded import EMBEDDED
from lab.week.floods import FLOODS
from lab.week.kills import KILLS
from lab.week.passwords import PASSWORDS
from lab.week.releases import RELEASES
from lab.week.schedules import SCHEDULES
from support.pages import code, queue_statements, text_of

QUEUE = ("outage", "outage in a step", "crashing job", "history", "missing queue")
WORKER = (*QUEUE, "hanging calls", "deployments")
ALL = (*WORKER, "removed schedule", "endless hang")
CELERY = ("outage", "crashing job", "history", "missing queue", "deployments", "removed schedule")
WITHOUT_CHILDREN = (
    "long database outage",
    "statement behind a lock",
    "missing metrics directory",
    "rollback of a task",
)
"""The incidents of child processes and releases that also apply to coroutines."""


@dataclass(frozen=True)
class Setup:
    incidents: tuple[str, ...]
    """Those for which the page prints the deciding settings."""
    page: str
    """The page whose commands and statements create the queues."""
    task: dict[str, object]
    """The arguments of the task's decorator."""
    step_attempts: int
    worker: list[str] = field(default_factory=list)
    application: str | None = None
    uvicorn: list[str] | None = None
    """The options of uvicorn, if the worker runs in the lifespan of the page's application."""
    is_async: bool = False
    is_celery: bool = False
    django: dict | None = None
    """The setting PGQ."""
    role_settings: list[str] = field(default_factory=list)
    """The settings of the worker's role, as `name = value`."""
    flushes: bool = False
    """Whether the guide to child processes tells a task to flush its buffers."""
    incident_guide: str | None = None
    connection_guide: str | None = None
    rollback_steps: str | None = None
    """The section that lists them."""
    overlap: str | None = None
    """That of a frequent schedule."""


def read_setups(root):
    """Return the set-ups of the manual in this source tree, by name."""
    steps = re.search(r"max_attempts=(\d+)", text_of(f"{root}/docs/howto/steps.md"))
    read = partial(_read, root, int(steps[1]))

    production = _with_kills(root, read("docs/howto/production.md", ALL), "production.md")
    rollback_steps = f"{production.page}#Roll back"
    command = re.search(r"(?ms)^CMD (.*?\])", code(production.page, "dockerfile"))[1]
    django = _with_kills(root, read("docs/howto/django.md#Start", WORKER), "django-deploy.md")
    settings = re.search(r"(?s)# settings.py(.*?)```", text_of(django.page))[1]
    exec(settings, names := {"INSTALLED_APPS": []})
    fastapi = replace(read("docs/howto/fastapi.md", ALL), is_async=True)
    return {
        "README": _with_kills(root, read("README.md", WORKER), "production.md"),
        "Python tutorial": read("docs/start/python.md", WORKER),
        "SQL tutorial": read("docs/start/sql.md", QUEUE),
        "Alembic": read("docs/howto/alembic.md", QUEUE),
        "FastAPI": fastapi,
        "FastAPI, lifespan": replace(
            fastapi,
            incidents=(*EMBEDDED, *WITHOUT_CHILDREN, *ALL, *SCHEDULES),
            uvicorn=shlex.split(re.search(r"uvicorn app:app(.*)", text_of(fastapi.page))[1]),
            rollback_steps=rollback_steps,
            overlap=_overlap(text_of(production.page)),
        ),
        "Flask": read("docs/howto/flask.md", WORKER),
        "Celery": replace(read("docs/howto/celery.md", CELERY), is_celery=True),
        "Django": replace(
            django,
            django=names.get("PGQ", {}),
            incidents=(*django.incidents, "rollback of a task", "changed files"),
            rollback_steps=rollback_steps,
        ),
        "Django example": replace(
            read("examples/django/shop/tasks.py", WORKER),
            worker=_worker_flags(text_of(f"{root}/examples/README.md#Django")),
            django=runpy.run_path(f"{root}/examples/django/mysite/settings.py").get("PGQ", {}),
        ),
        "production, systemd": replace(
            production,
            incidents=(*production.incidents, *SCHEDULES, *RELEASES, *FLOODS, *PASSWORDS),
            connection_guide=f"{root}/docs/howto/connections.md",
            rollback_steps=rollback_steps,
            overlap=_overlap(text_of(production.page)),
        ),
        "production, container": replace(
            production, worker=json.loads(command.replace("\\\n", ""))[3:]
        ),
    }


def _read(root, step_attempts, path, incidents):
    text = text_of(page := f"{root}/{path}")
    application = re.search(r'= Tasks\(.*application="(\w+)"', text)
    return Setup(
        incidents,
        page,
        _task_options(page),
        step_attempts,
        _worker_flags(text),
        application and application[1],
    )


def _with_kills(root, setup, guide):
    """Add the incidents of child processes. `guide` is the page that sets up the worker's role."""
    guides = f"{root}/docs/howto"
    remedy = re.search("Flush.* before the task returns", text_of(f"{guides}/processes.md"))
    return replace(
        setup,
        incidents=(*setup.incidents, *KILLS),
        role_settings=re.findall(r"alter role \w+ set (\w+ = '\w+')", text_of(f"{guides}/{guide}")),
        flushes=bool(remedy),
        incident_guide=f"{guides}/incidents.md",
    )


def _task_options(page):
    """Return the options of the page's first task, or else only the last queue that it sets up."""
    if not (found := re.search(r"(?m)^@(?:tasks|app)\.(task\(.*\))", text_of(page))):
        return {"queue": queue_statements(page)[-1].split("'")[1]}
    keywords = ast.parse(found[1], mode="eval").body.keywords
    return {one.arg: eval(ast.unparse(one.value), {"timedelta": timedelta}) for one in keywords}


def _overlap(text):
    found = re.search(r'schedule.*`overlap="(\w+)"`', text)
    return found and found[1]


def _worker_flags(text):
    found = re.search(r"pgq worker(?: \w+:tasks)?([^`\n]*)", text)
    return [one for one in shlex.split(found[1]) if one != "--until-idle"] if found else []
