"""The overhead of the Python clients for one enqueue per transaction."""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import Callable
from dataclasses import dataclass

import psycopg

from bench.harness.contenders import OURS
from bench.harness.result import Run
from bench.harness.scenario import Scenario, Size
from bench.harness.server import Server
from pgq_sql import AsyncClient, Client

DOCUMENT = {"id": 1, "t": 1234567890123, "to": "user@example.com", "k": "w"}
STATEMENT = b"""\
select job_id, outcome from "pgq_sql".enqueue(queue => %(queue)s::text, \
payload => %(payload)s::jsonb)"""
"""The statement that the clients send. psycopg prepares it after five executions."""
SLICE = 50
"""Calls per turn. Short turns expose all contenders to the same machine noise."""

Calls = Callable[[int], None]


@dataclass(frozen=True, kw_only=True)
class Enqueueing(Scenario):
    """Alternates between the clients and the bare statement in one process."""

    figures: tuple[str, ...] = ("jobs_per_second", "client_us")

    def round(self, server: Server, size: Size, _number: int, /) -> dict[str, Run]:
        """Measure each contender on its own connection."""
        with server.fresh(OURS), asyncio.Runner() as loop, server.connect() as conn:
            arun = loop.run
            bare = arun(psycopg.AsyncConnection.connect(server.dsn, autocommit=True))
            client, async_client = Client(server.dsn), AsyncClient(server.dsn)
            try:
                return _alternate(
                    {
                        "bare": lambda n: _bare(conn, n),
                        "Client": lambda n: _client(client, n),
                        "bare, async": lambda n: arun(_bare_async(bare, n)),
                        "AsyncClient": lambda n: arun(_client_async(async_client, n)),
                    },
                    size.seconds,
                )
            finally:
                client.close()
                arun(async_client.close())
                arun(bare.close())


def _alternate(contenders: dict[str, Calls], seconds: float) -> dict[str, Run]:
    for calls in contenders.values():
        calls(SLICE)  # warm-up: opens connections and caches plans
    spent = dict.fromkeys(contenders, 0.0)
    cpu_seconds = dict.fromkeys(contenders, 0.0)
    turns = 0
    while sum(spent.values()) < seconds * len(contenders):
        turns += 1
        for name, calls in contenders.items():
            began, cpu_start = time.perf_counter(), time.process_time()
            calls(SLICE)
            spent[name] += time.perf_counter() - began
            cpu_seconds[name] += time.process_time() - cpu_start
    jobs = turns * SLICE
    return {
        name: Run(
            {
                "jobs_per_second": jobs / spent[name],
                "client_us": cpu_seconds[name] / jobs * 1_000_000,
            }
        )
        for name in contenders
    }


def _bare(conn: psycopg.Connection[tuple[object, ...]], n: int) -> None:
    for _ in range(n):
        values = {"queue": "bench", "payload": json.dumps(DOCUMENT)}
        conn.execute(STATEMENT, values, binary=True).fetchone()


def _client(client: Client, n: int) -> None:
    for _ in range(n):
        client.enqueue("bench", DOCUMENT)


async def _bare_async(conn: psycopg.AsyncConnection[tuple[object, ...]], n: int) -> None:
    for _ in range(n):
        values = {"queue": "bench", "payload": json.dumps(DOCUMENT)}
        cursor = await conn.execute(STATEMENT, values, binary=True)
        await cursor.fetchone()


async def _client_async(client: AsyncClient, n: int) -> None:
    for _ in range(n):
        await client.enqueue("bench", DOCUMENT)
