"""The handler and the settings that all applications share."""

import asyncio
import os
import time
from datetime import timedelta
from functools import cache
from pathlib import Path

import psycopg

from bench.harness.task_apps import orders
from bench.harness.task_apps.starts import open_starts

URL = os.environ["BENCH_URL"]
ORDERS_URL = os.environ["BENCH_ORDERS_URL"]
"""If set, the task is an ordinary one: it blocks, logs, writes a row and has a timeout."""
TIMEOUT = timedelta(minutes=5) if ORDERS_URL else None
SLEEP = float(os.environ["BENCH_SLEEP"])
STARTS = open_starts(Path(os.environ["BENCH_STARTS"]))
ADDRESS = "customer@example.com"
"""The second argument of every call."""
PROCESSES = int(os.environ["BENCH_PROCESSES"])
HAS_OPTIONS = bool(int(os.environ["BENCH_OPTIONS"]))
HAS_RESULT = bool(int(os.environ["BENCH_RESULT"]))
SLOTS = 16
"""The concurrency of each worker process, if the handler sleeps."""


def handle(number: int, address: str) -> None:
    """Record the start of the job, and do the scenario's work, if any."""
    assert address == ADDRESS
    STARTS[number] = time.monotonic()
    if ORDERS_URL:
        orders.process(ORDERS_URL, number, address)
    if SLEEP:
        time.sleep(SLEEP)


async def async_handle(number: int, address: str) -> None:
    """Record the start of the job, and sleep."""
    assert address == ADDRESS
    STARTS[number] = time.monotonic()
    if SLEEP:
        await asyncio.sleep(SLEEP)


def count(rows: str) -> int:
    """Count the rows of a FROM clause, if the server is PostgreSQL."""
    [(found,)] = _connection().execute(f"select count(*) from {rows}".encode())
    return found


@cache
def _connection() -> psycopg.Connection[tuple[int]]:
    return psycopg.Connection[tuple[int]].connect(URL, autocommit=True)
