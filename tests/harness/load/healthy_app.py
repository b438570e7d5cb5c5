"""An application whose tasks always succeed. It must also run with the previous release."""

import asyncio
import time
from datetime import timedelta
from typing import Any

from pgq_sql import AsyncClient, Client
from pgq_sql.tasks import Tasks, current_job

TIMEOUT = timedelta(minutes=1)
WORK_SECONDS = 0.005
QUEUES_PER_APPLICATION = 10

blocking = Tasks(Client(), application="mails")
coroutines = Tasks(AsyncClient(), application="hooks")


def send(document: dict[str, Any]) -> None:
    with current_job().transaction():
        time.sleep(WORK_SECONDS)


async def call(document: dict[str, Any]) -> None:
    await asyncio.to_thread(time.sleep, WORK_SECONDS)


TASKS = {
    name: tasks.task(name=name, queue=name, timeout=TIMEOUT)(function)
    for tasks, function in ((blocking, send), (coroutines, call))
    for name in (f"{function.__name__}_{n}" for n in range(QUEUES_PER_APPLICATION))
}
"""Each task has a queue of the same name."""

blocking.schedule(TASKS["send_0"].prepare({}), cron="* * * * *")
