"""An application whose tasks always succeed. It must also run with the previous release."""

import asyncio
import time
from datetime import timedelta

from pgq_sql import AsyncClient, Client
from pgq_sql.tasks import Tasks, current_job

TIMEOUT = timedelta(minutes=1)
WORK_SECONDS = 0.005

blocking = Tasks(Client(), application="mails")
coroutines = Tasks(AsyncClient(), application="hooks")


@blocking.task(queue="mails", timeout=TIMEOUT)
def send() -> None:
    with current_job().transaction():
        time.sleep(WORK_SECONDS)


@coroutines.task(queue="hooks", timeout=TIMEOUT)
async def call() -> None:
    await asyncio.to_thread(time.sleep, WORK_SECONDS)


blocking.schedule(send.prepare(), cron="* * * * *")
