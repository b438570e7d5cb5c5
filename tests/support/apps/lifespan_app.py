"""Tasks with lifespans that record their events in a file, also from child processes."""

import asyncio
import os
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path

from pgq_sql import Client
from pgq_sql.tasks import Tasks


def note(event):
    with Path(os.environ["LIFESPAN_EVENTS"]).open("a") as file:
        print(os.getpid(), event, file=file)
    if event == os.environ.get("LIFESPAN_FAILS"):
        raise OSError("no mail server")


@contextmanager
def sync_lifespan():
    note("start")
    yield None
    note("stop")


@asynccontextmanager
async def async_lifespan():
    task = asyncio.current_task()
    note("start")
    yield asyncio.get_running_loop()
    assert asyncio.current_task() is task
    note("stop")


@asynccontextmanager
async def lifespan_that_fails_once():
    async def fail():
        await asyncio.sleep(0.05)
        if Path(os.environ["LIFESPAN_EVENTS"]).read_text().count("start") == 1:
            raise OSError("no mail server")

    note("start")
    try:
        async with asyncio.TaskGroup() as group:
            group.create_task(fail())
            yield None
    finally:
        note("stop")


def create(lifespan):
    tasks = Tasks(Client(), lifespan=lifespan)

    @tasks.task(queue="q")
    def plain():
        if loop := tasks.state():
            assert not loop.is_closed()
        note("plain")

    @tasks.task(queue="q")
    async def coroutine():
        assert tasks.state() in (None, asyncio.get_running_loop())
        note("coroutine")

    return tasks


sync_tasks, async_tasks = create(sync_lifespan), create(async_lifespan)
failing_tasks = create(lifespan_that_fails_once)
