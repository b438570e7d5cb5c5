"""The application of each incident. The file release.pickle holds the page's settings."""

import asyncio
import os
import pickle
import signal
import time
from datetime import timedelta
from pathlib import Path

from pgq_sql import AsyncClient, Client
from pgq_sql.tasks import Tasks, current_job

release = pickle.loads(Path("release.pickle").read_bytes())

if release["django"] is None:
    client = AsyncClient() if release["is_async"] else Client()
    tasks = Tasks(client, application=release["application"])
else:
    from pgq_sql.django import tasks


def note(event):
    with Path("events").open("a") as file:
        print(event, file=file)


def call_service():
    if not Path("repaired").exists():
        raise ConnectionError("the service is down")


def must_wait(kind):
    hangs = kind == "hang" or (kind == "hang_once" and current_job().attempt == 1)
    return hangs or (kind == "long" and not Path("repaired").exists())


def finish(kind):
    if kind == "call":
        call_service()
    elif kind == "step":
        current_job().step("ship", call_service, max_attempts=release["step_attempts"])
    elif kind == "crash":
        os.kill(os.getpid(), signal.SIGKILL)
    note(f"done_{kind}")


def blocking(kind: str) -> None:
    note(f"start_{kind}")
    while must_wait(kind):
        time.sleep(0.2)
    finish(kind)


async def coroutine(kind: str) -> None:
    note(f"start_{kind}")
    while must_wait(kind):
        await asyncio.sleep(0.2)
    await asyncio.to_thread(finish, kind)


if release["is_celery"]:
    from pgq_sql.celery import App

    work = App(tasks).task(**release["task"])(blocking)
    enqueue = work.delay
else:
    work = tasks.task(**release["task"])(coroutine if release["is_async"] else blocking)
    enqueue = work.enqueue

for name in release["schedules"]:
    tasks.schedule(work.prepare(name), every=timedelta(seconds=1), name=name)
