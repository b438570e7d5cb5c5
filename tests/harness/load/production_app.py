"""The tasks of `production`, as blocking functions and as coroutines.

Each worker serves the queue that has its name.
"""

import asyncio
import os
import time
from datetime import timedelta
from pathlib import Path

from harness.load import attempts
from pgq_sql import AsyncClient, Client
from pgq_sql.tasks import Tasks, async_current_job, current_job

QUEUE = os.environ[attempts.WORKER]
TIMEOUT = timedelta(seconds=4)
HOLD_TIMEOUT = timedelta(minutes=15)
INSERT_EFFECT = "insert into ledger.effect (job_id) values (%s)"

blocking = Tasks(Client(), application="shop", middleware=[attempts.recorded])
coroutines = Tasks(AsyncClient(), application="shop", middleware=[attempts.recorded])


def delay(job, seconds, hangs_once):
    return 1.5 * TIMEOUT.total_seconds() if hangs_once and job.attempt == 1 else seconds


@blocking.task(name="work", queue=QUEUE, timeout=TIMEOUT)
def work(seconds: float, hangs_once: bool) -> None:
    job = current_job()
    time.sleep(delay(job, seconds, hangs_once))
    with job.transaction() as conn:
        conn.execute(INSERT_EFFECT, [job.job_id])
        time.sleep(seconds)


@coroutines.task(name="work", queue=QUEUE, timeout=TIMEOUT)
async def async_work(seconds: float, hangs_once: bool) -> None:
    job = async_current_job()
    await asyncio.sleep(delay(job, seconds, hangs_once))
    async with job.transaction() as conn:
        await conn.execute(INSERT_EFFECT, [job.job_id])
        await asyncio.sleep(seconds)


@blocking.task(name="hold", queue=QUEUE, timeout=HOLD_TIMEOUT)
def hold(until_file: str) -> None:
    while not Path(until_file).exists():
        time.sleep(0.1)


@coroutines.task(name="hold", queue=QUEUE, timeout=HOLD_TIMEOUT)
async def async_hold(until_file: str) -> None:
    while not await asyncio.to_thread(Path(until_file).exists):
        await asyncio.sleep(0.1)
