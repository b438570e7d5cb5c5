"""The tasks of the typed modes. A child process with a plain handler need not import pydantic."""

from pkgutil import resolve_name
from typing import Any

from pgq_sql import Client
from pgq_sql.tasks import Tasks, async_current_job, current_job
from support.worker.modes import QUEUE

tasks = Tasks(Client())


@tasks.task(queue=QUEUE)
def task(function: str, value: Any) -> Any:
    return resolve_name(function)(current_job(), value)


@tasks.task(queue=QUEUE)
async def async_task(function: str, value: Any) -> Any:
    return await resolve_name(function)(async_current_job(), value)
