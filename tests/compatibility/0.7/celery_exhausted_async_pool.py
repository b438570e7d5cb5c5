"""Celery tasks end in an AsyncWorker while the application holds every pooled connection."""

import asyncio
import os

from psycopg_pool import AsyncConnectionPool

from pgq_sql import AsyncClient, Client
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks

pool = AsyncConnectionPool(os.environ["PGQ_DSN"], min_size=1, max_size=1, open=False)
tasks = Tasks(Client(), AsyncClient(pool))
app = App(tasks)


@app.task(time_limit=20)
def report():
    return "x" * 2000


@app.task(time_limit=20)
def fail():
    raise KeyError("order")


@app.task(bind=True, time_limit=20)
def poll(self):
    if not self.request.retries:
        raise self.retry(countdown=0)
    return "ready"


async def main():
    async with pool, pool.connection():
        await tasks.async_worker(concurrency=3).run(until_idle=True)


tasks.create_queues()
handles = [task.delay() for task in (report, fail, poll)]
asyncio.run(main())
outcomes = [(handle.state, type(handle.result)) for handle in handles]
assert outcomes == [("SUCCESS", str), ("FAILURE", KeyError), ("SUCCESS", str)], outcomes
