"""The guide's recipe carries a request id from a view into the log lines of its jobs."""

import re
from pathlib import Path

from psycopg.conninfo import conninfo_to_dict

from support.integrations.django_project import Project

GUIDE = Path(__file__).parents[3] / "docs/howto/tasks.md"

SETTINGS = """
TASKS = {"default": {"BACKEND": "pgq_sql.django.backend.PgqBackend"}}
PGQ = {"HEADERS": "request_ids.request_headers", "MIDDLEWARE": ["request_ids.with_request_id"]}
"""

TASKS = """
import django
import structlog
from pgq_sql.django import tasks
from pgq_sql.tasks import current_job

if django.VERSION >= (6,):
    from django.tasks import task
else:
    from django_tasks import task

log = structlog.get_logger()

@tasks.task()
async def typed(way: str) -> None:
    log.info(way)

@tasks.task()
def parent() -> None:
    if not current_job().child_results():
        typed.using(parent_id=current_job().job_id).enqueue("child")

@task()
def native(way):
    log.info(way)
"""

VIEW = """
from asgiref.sync import async_to_sync
from django.db import transaction
from structlog.contextvars import bound_contextvars
from shop.tasks import native, parent, typed

with bound_contextvars(request_id="r1"), transaction.atomic():
    parent.enqueue()
    typed.enqueue("sync")
    async_to_sync(typed.async_enqueue)("async")
    native.enqueue("native")
    async_to_sync(native.aenqueue)("async_native")
    transaction.on_commit(lambda: typed.enqueue("on_commit"))
typed.enqueue("outside")
"""

IN_COROUTINE = """
import asyncio
from django.core.exceptions import SynchronousOnlyOperation
from shop.tasks import typed

async def view():
    try:
        typed.enqueue("sync")
    except SynchronousOnlyOperation as error:
        print(error.__notes__)

asyncio.run(view())
"""


def project_in(directory, server, database):
    project = Project(directory, server.dsn(conninfo_to_dict(database)["dbname"]))
    recipe = re.search(r"# request_ids.py\n(.*?)```", GUIDE.read_text("utf-8"), re.DOTALL)[1]
    for path, text in {"settings": SETTINGS, "shop/tasks": TASKS, "request_ids": recipe}.items():
        project.write(f"{path}.py", text)
    return project


def test_threads_and_child_processes_log_the_id(tmp_path, server, database):
    project = project_in(tmp_path, server, database)
    project.manage("migrate")
    ways = ("child", "sync", "async", "native", "async_native", "on_commit")
    for flags in ([], ["--processes", "1"]):
        project.script(VIEW)
        output = project.manage("pgq", "worker", "--until-idle", *flags).stdout
        logged = dict(re.findall(r"(\w+) +request_id=(\w+)", output))
        assert logged == {**dict.fromkeys(ways, "r1"), "outside": "None"}


def test_enqueue_in_a_coroutine_names_the_async_form(tmp_path, server, database):
    assert "async_enqueue" in project_in(tmp_path, server, database).script(IN_COROUTINE).stdout
