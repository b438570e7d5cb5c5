"""Compares the client CPU time of a typed task's enqueue with that of the same call in psycopg.

The task has four arguments: an integer, a string, a list of strings and a boolean. Plain psycopg
sends the same payload and headers to `enqueue` as a prepared statement, with `Connection.execute`
on an autocommit connection, and fetches the row. The task enqueues through the client's own pool,
or on that connection with `conn=`. The contenders alternate in slices of 100 calls. The value is
the process's CPU time per call in the median slice. Commits do not wait for the disk.
"""

from __future__ import annotations

import asyncio
import statistics
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import psycopg
from psycopg.types.json import Jsonb

from bench.harness.contenders import our_schema
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Server
from pgq_sql import AsyncClient, Client
from pgq_sql.tasks import Tasks

SECONDS = 4.0
CALLS = 100
"""The calls in a slice."""

ENQUEUE = """select job_id, outcome from pgq_sql.enqueue(
    queue => %s::text, payload => %s::jsonb, headers => %s::jsonb)"""
NO_DISK_WAIT = """select format('alter database %I set synchronous_commit = off',
    current_database()) \\gexec"""
ARGUMENT = "customer@example.com"
ITEMS = ["keyboard", "mouse", "cable"]

Contenders = dict[str, Callable[[int], object]]
"""For each contender, a function that enqueues the given number of jobs."""


def send_receipt(order_id: int, address: str, items: list[str], urgent: bool = False) -> None:
    """The task, which never runs."""


def _parameters(order_id: int) -> tuple[object, ...]:
    payload = {"order_id": order_id, "address": ARGUMENT, "items": ITEMS, "urgent": True}
    return "bench", Jsonb(payload), Jsonb({"task": "send_receipt"})


@contextmanager
def sync_contenders(database: Server) -> Iterator[Contenders]:
    """Yield the contenders that block."""
    with database.connect() as conn, Client(database.dsn) as client:
        task = Tasks(client).task(name="send_receipt", queue="bench")(send_receipt)

        def plain(calls: int) -> None:
            for n in range(calls):
                conn.execute(ENQUEUE, _parameters(n), prepare=True).fetchone()

        def pooled(calls: int) -> None:
            for n in range(calls):
                task.enqueue(n, ARGUMENT, ITEMS, urgent=True)

        def joined(calls: int) -> None:
            for n in range(calls):
                task.using(conn=conn).enqueue(n, ARGUMENT, ITEMS, urgent=True)

        yield {"psycopg": plain, "enqueue": pooled, "enqueue with conn": joined}


@contextmanager
def async_contenders(database: Server) -> Iterator[Contenders]:
    """Yield the contenders that run on an event loop."""
    client = AsyncClient(database.dsn)
    task = Tasks(client).task(name="send_receipt", queue="bench")(send_receipt)

    async def plain(calls: int) -> None:
        for n in range(calls):
            await (await conn.execute(ENQUEUE, _parameters(n), prepare=True)).fetchone()

    async def pooled(calls: int) -> None:
        for n in range(calls):
            await task.async_enqueue(n, ARGUMENT, ITEMS, urgent=True)

    with asyncio.Runner() as loop:
        conn = loop.run(psycopg.AsyncConnection.connect(database.dsn, autocommit=True))
        try:
            yield {
                "psycopg, async": lambda calls: loop.run(plain(calls)),
                "async_enqueue": lambda calls: loop.run(pooled(calls)),
            }
        finally:
            loop.run(conn.close())
            loop.run(client.close())


def _microseconds_per_call(enqueue: Callable[[int], object]) -> float:
    start = time.process_time()
    enqueue(CALLS)
    return (time.process_time() - start) / CALLS * 1e6


def measure(server: Server, scale: float) -> Round:
    """Return each contender's CPU time per call."""
    with (
        server.database(f"{our_schema()}\n{NO_DISK_WAIT}") as database,
        sync_contenders(database) as blocking,
        async_contenders(database) as on_loop,
        database.connect() as conn,
    ):
        contenders = blocking | on_loop
        for enqueue in contenders.values():
            enqueue(CALLS)  # connects and prepares the statement
        slices: dict[str, list[float]] = {name: [] for name in contenders}
        deadline = time.monotonic() + SECONDS * scale
        while time.monotonic() < deadline:
            for name in shuffled(contenders):
                slices[name].append(_microseconds_per_call(contenders[name]))
        calls = CALLS * sum(1 + len(each) for each in slices.values())
        [(jobs, variants)] = conn.execute(
            "select count(*), count(distinct (payload - 'order_id', headers)) from pgq_sql.all_jobs"
        )
        if (jobs, variants) != (calls, 1):
            raise RuntimeError(f"{calls} calls stored {jobs} jobs with {variants} kinds of content")
    return {name: statistics.median(each) for name, each in slices.items()}


SCENARIOS = [
    Scenario(
        "task-cpu",
        measure,
        [
            Row("client CPU of a task's enqueue", "enqueue", "psycopg", 1.5),
            Row("client CPU of a task's enqueue with conn", "enqueue with conn", "psycopg"),
            Row("client CPU of a task's async_enqueue", "async_enqueue", "psycopg, async"),
        ],
        unit="µs/job",
        lower_is_better=True,
    )
]
