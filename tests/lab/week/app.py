"""The application of each incident. The file release.pickle describes the release."""

import asyncio
import ctypes
import os
import pickle
import resource
import signal
import time
from contextlib import suppress
from datetime import timedelta
from pathlib import Path
from pkgutil import resolve_name

import psycopg

from pgq_sql import AsyncClient, Client
from pgq_sql.tasks import Tasks, async_current_job, current_job

release = pickle.loads(Path("release.pickle").read_bytes())

if not release["is_django"]:
    if Path("pooled.py").exists():
        client = resolve_name("pooled:client")
    else:
        client = AsyncClient() if release["is_async"] else Client()
    middleware = list(map(resolve_name, release["middleware"]))
    tasks = Tasks(client, middleware=middleware)
else:
    from django.db import connection, transaction

    from pgq_sql.django import atomic_ack, tasks

COUNT_SALE = "update sales set n = n + 1"
# As in Celery, a task is retried only if it asks for that.
CELERY_RETRIES = {"autoretry_for": (OSError,), "max_retries": 60, "retry_backoff": True}


def note(event):
    with Path("events").open("a") as file:
        print(event, file=file)


def call_service():
    if not Path("repaired").exists():
        raise ConnectionError("the service is down")


def ask_supplier():
    while not Path("repaired").exists():
        time.sleep(0.2)


def decode_image():
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    ctypes.string_at(0)


def count_sale():
    """Write on the application's own connection, outside the job's transaction."""
    if not release["is_django"]:
        with psycopg.connect(os.environ["PGQ_DSN"], autocommit=True) as conn:
            conn.execute(COUNT_SALE)
    else:
        connection.cursor().execute(COUNT_SALE)


def ack_in_transaction():
    with current_job().transaction():
        pass


def hang_after_ack():
    if not release["is_django"]:
        ack_in_transaction()
        ask_supplier()
    else:
        atomic_ack(lambda: transaction.on_commit(ask_supplier))()


def block_imports():
    Path("imports_hang").touch()
    ask_supplier()


ACTIONS = {
    "call": call_service,
    "step": lambda: current_job().step("ship", call_service),
    "crash": lambda: os.kill(os.getpid(), signal.SIGKILL),
    "ask": ask_supplier,
    "decode": decode_image,
    "update": count_sale,
    "transaction": ack_in_transaction,
    "ack": hang_after_ack,
    "block_imports": block_imports,
    "brief": lambda: time.sleep(0.05),
}


async def count_sale_with_engine():
    engine = resolve_name("models:engine").execution_options(isolation_level="AUTOCOMMIT")
    async with engine.connect() as conn:
        await conn.exec_driver_sql(COUNT_SALE)


async def block_loop():
    await asyncio.sleep(0.5)  # lets the server open its port
    ask_supplier()


async def ignore_timeout():
    while not Path("repaired").exists():
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(1)


ASYNC_ACTIONS = {
    "update": count_sale_with_engine,
    "block_loop": block_loop,
    "ignore_timeout": ignore_timeout,
}


def must_wait(kind, attempt):
    hangs = kind == "hang" or (kind == "hang_once" and attempt == 1)
    return hangs or (kind == "long" and not Path("repaired").exists())


def finish(kind):
    if kind in ACTIONS:
        ACTIONS[kind]()
    note(f"done_{kind}")


def blocking(kind: str) -> None:
    attempt = current_job().attempt
    note(f"start_{kind}")
    while must_wait(kind, attempt):
        time.sleep(0.2)
    finish(kind)


async def coroutine(kind: str) -> None:
    attempt = async_current_job().attempt
    note(f"start_{kind}")
    while must_wait(kind, attempt):
        await asyncio.sleep(0.2)
    if kind in ASYNC_ACTIONS:
        await ASYNC_ACTIONS[kind]()
    else:
        await asyncio.to_thread(finish, kind)


def old_receipt(order: int) -> None:
    note("receipt_en")


def new_receipt(order: int, language: str = "en") -> None:
    note(f"receipt_{language}")


if release["is_celery"]:
    from pgq_sql.celery import App

    work = App(tasks).task(**CELERY_RETRIES, **release["task"])(blocking)
    enqueue = work.delay
else:
    work = tasks.task(**release["task"])(coroutine if release["is_async"] else blocking)
    enqueue = work.enqueue

if version := release["receipt"]:
    function = {"old": old_receipt, "new": new_receipt}[version]
    send_receipt = tasks.task("send_receipt", **release["task"])(function)

for name in release["schedules"]:
    call = work.prepare(name)
    tasks.schedule(call, every=timedelta(seconds=1), name=name)

if Path("imports_hang").exists():
    note("import_hangs")
    ask_supplier()
