"""Sync and async tasks, for `pgq worker` and for the library under the default event loop."""

import asyncio
import os
import signal
import sys
import time
from datetime import timedelta

import pytest
from psycopg_pool import AsyncConnectionPool

from pgq_sql import AsyncClient, Client, InvalidState
from pgq_sql.tasks import Tasks, async_current_job, current_job

client = AsyncClient()
tasks, async_tasks = Tasks(Client()), Tasks(client)
KEEP = timedelta(hours=1)


@tasks.task(queue="q", keep_done=KEEP)
def insert(number: int) -> None:
    with current_job().transaction() as conn:
        conn.execute("insert into seen values (%s)", [number])


@async_tasks.task(queue="q", keep_done=KEEP)
async def async_insert(number: int) -> None:
    async with async_current_job().transaction() as conn:
        await conn.execute("insert into seen values (%s)", [number])


@async_tasks.task(queue="q", timeout=timedelta(seconds=1), max_attempts=1)
async def too_slow() -> None:
    async with async_current_job().transaction() as conn:
        await conn.execute("select pg_sleep(600)")


@tasks.task(queue="q")
def ctrl_break() -> None:
    signal.raise_signal(signal.SIGBREAK)
    time.sleep(1)


def threads():
    jobs = [insert.enqueue(number) for number in range(20)]
    assert tasks.worker().run(until_idle=True).acked == 20
    assert [job.result() for job in jobs] == [None] * 20


async def coroutines():
    assert isinstance(asyncio.get_running_loop(), asyncio.ProactorEventLoop)
    worker = async_tasks.async_worker()
    running = asyncio.create_task(worker.run())
    await too_slow.async_enqueue()
    jobs = await asyncio.gather(*(async_insert.async_enqueue(number) for number in range(20)))
    assert [await job.async_result() for job in jobs] == [None] * 20
    worker.stop()
    report = await running
    assert (report.acked, report.dead) == (20, 1), report
    await client.close()


async def pool():
    async with AsyncConnectionPool(os.environ["PGQ_DSN"], open=False) as pool:
        with pytest.raises(InvalidState, match="default event loop of Windows"):
            await AsyncClient(pool).enqueue("q")


if __name__ == "__main__":
    if coroutine := globals()[sys.argv[1]]():
        asyncio.run(coroutine)
