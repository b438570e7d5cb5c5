"""Run one worker: `worker_main.py NAME DSN JOBS`.

Handlers only count their calls. For the first and last of JOBS calls, or every call if JOBS is 0,
the process prints the monotonic time and its CPU time.
"""

from __future__ import annotations

import asyncio
import itertools
import os
import sys
import time
from collections.abc import Callable
from functools import partial
from urllib.parse import urlencode

import psycopg
from psycopg.conninfo import conninfo_to_dict

BARE_BATCH = 1000
"""The fastest of 100, 300, 1000 and 3000."""
HANDLER_BATCH = 100
CONCURRENCY = 30
"""The value in procrastinate's documentation; neither 4 nor 100 is faster."""

Call = Callable[[], None]


class CallCounter:
    """A thread-safe counter that reports selected handler calls."""

    def __init__(self, jobs: int) -> None:
        self._reported = {0, jobs - 1}
        self._every = jobs == 0
        self._count = itertools.count()

    def __call__(self) -> None:
        """Count one call."""
        if next(self._count) in self._reported or self._every:
            # A single write keeps lines of different threads from interleaving.
            os.write(1, f"{time.monotonic()} {time.process_time()}\n".encode())


def bare(dsn: str, call: Call) -> None:
    """Claim and ack with no worker, on one connection; psycopg prepares both."""
    claim = f"select job_id, token, payload from pgq_sql.claim('bench', 'w', {BARE_BATCH})"
    ack = b"select * from pgq_sql.ack_many(%s::bigint[], %s::bigint[])"
    with psycopg.connect(dsn, autocommit=True) as conn:
        while jobs := conn.execute(claim.encode(), binary=True).fetchall():
            for _ in jobs:
                call()
            claims = [job[0] for job in jobs], [job[1] for job in jobs]
            conn.execute(ack, claims, binary=True).fetchall()


def bare_listener(dsn: str, call: Call) -> None:
    """Run a minimal LISTEN loop that reads the table after each notification."""
    with psycopg.connect(dsn, autocommit=True) as conn:
        conn.execute("listen bare")
        while True:
            for _ in conn.execute("select id, payload from bare").fetchall():
                call()
            conn.execute("delete from bare")
            for _ in conn.notifies(stop_after=1):
                pass


def async_worker(dsn: str, call: Call) -> None:
    """Run an AsyncWorker with default settings."""
    from pgq_sql import AsyncClient, AsyncRunningJob, AsyncWorker

    async def handler(_job: AsyncRunningJob) -> None:
        call()

    async def run() -> None:
        async with AsyncClient(dsn) as client:
            await AsyncWorker(client, {"bench": handler}).run(signals=True)

    asyncio.run(run())


def batch_worker(dsn: str, call: Call) -> None:
    """Run an AsyncWorker with a batch handler."""
    from pgq_sql import AsyncBatch, AsyncClient, AsyncWorker, BatchConsumer

    async def handler(batch: AsyncBatch) -> None:
        for _ in batch:
            call()

    async def run() -> None:
        async with AsyncClient(dsn) as client:
            consumer = BatchConsumer(handler, size=HANDLER_BATCH)
            await AsyncWorker(client, {"bench": consumer}).run(signals=True)

    asyncio.run(run())


def thread_worker(dsn: str, call: Call) -> None:
    """Run a Worker with default settings."""
    from pgq_sql import Client, RunningJob, Worker

    def handler(_job: RunningJob) -> None:
        call()

    with Client(dsn) as client:
        Worker(client, {"bench": handler}).run(signals=True)


def pgqueuer(dsn: str, call: Call, *, managers: int, batch_size: int) -> None:
    """Run pgqueuer with the driver and event loop that it documents as fastest."""
    import asyncpg
    import uvloop
    from pgqueuer import PgQueuer
    from pgqueuer.models import Job

    # asyncpg accepts only URIs.
    uri = f"postgresql://?{urlencode(conninfo_to_dict(dsn))}"

    async def handler(_job: Job) -> None:
        call()

    async def run() -> None:
        running = []
        for _ in range(managers):
            manager = PgQueuer.from_asyncpg_connection(await asyncpg.connect(uri))
            manager.entrypoint("bench")(handler)
            running.append(manager.run(batch_size=batch_size))
        await asyncio.gather(*running)

    uvloop.run(run())


def procrastinate(dsn: str, call: Call) -> None:
    """Run procrastinate. It deletes finished jobs, which is faster than keeping them."""
    import uvloop
    from procrastinate import App, PsycopgConnector

    app = App(connector=PsycopgConnector(conninfo=dsn))

    @app.task(name="bench")
    async def handler(**_payload: object) -> None:
        call()

    async def run() -> None:
        async with app.open_async():
            await app.run_worker_async(concurrency=CONCURRENCY, delete_jobs="always")

    uvloop.run(run())


WORKERS: dict[str, Callable[[str, Call], None]] = {
    "bare": bare,
    "bare listener": bare_listener,
    "async": async_worker,
    "batches": batch_worker,
    "threads": thread_worker,
    # The settings of pgqueuer's own benchmark.
    "pgqueuer": partial(pgqueuer, managers=5, batch_size=10),
    # The fastest combination of 1 to 8 managers and batches of 10 to 2,000.
    "pgqueuer, tuned": partial(pgqueuer, managers=2, batch_size=1000),
    "pgqueuer, one": partial(pgqueuer, managers=1, batch_size=10),
    "procrastinate": procrastinate,
}


if __name__ == "__main__":
    name, dsn, jobs = sys.argv[1:]
    WORKERS[name](dsn, CallCounter(int(jobs)))
