"""Run transactional or batch handlers: `handlers_main.py NAME URI handle JOBS`.

The program prints the time before it starts to work, and when it handles the last of JOBS jobs.
"""

from __future__ import annotations

import asyncio
import itertools
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor, as_completed
from typing import Any

import psycopg

from pgq_sql import (
    AsyncClient,
    AsyncRunningJob,
    AsyncWorker,
    Batch,
    BatchConsumer,
    Client,
    RunningJob,
    Worker,
)

THREADS = 8
"""The default concurrency of a worker."""
LOOP_CLAIM = 100
BATCH_SIZE, BATCH_THREADS = 1000, 2
BATCH_WORKERS = {"BatchConsumer": 3, "BatchConsumer, 1 worker": 1}
"""A worker has one claim in progress at a time, like each `localConcurrency` of pg-boss."""
INSERT = "insert into effect (job) values (%s)"
CLAIM = "select * from pgq_sql.claim('bench', %s, %s)"
ACK = "select pgq_sql.ack(%s, %s)"
HANDLED = itertools.count(1)


def report() -> None:
    """Print the time in a single write, so that the lines of different threads stay apart."""
    os.write(1, f"{time.monotonic()}\n".encode())


def count_job() -> None:
    """Report the last job."""
    if next(HANDLED) == JOBS:
        report()


def insert(job: RunningJob) -> None:
    """Insert a row in the job's transaction."""
    count_job()
    with job.transaction() as conn:
        conn.execute(INSERT, (job.job_id,))


def count_batch(batch: Batch) -> None:
    """Count each job, as the handler of pg-boss does."""
    for _ in batch:
        count_job()


def loop(worker: str) -> None:
    """Do the work of `insert` with psycopg alone, until no job is ready."""
    with psycopg.connect(URI, autocommit=True) as conn:
        while jobs := conn.execute(CLAIM, (worker, LOOP_CLAIM)).fetchall():
            for job_id, token, *_ in jobs:
                count_job()
                with conn.transaction():
                    conn.execute(INSERT, (job_id,))
                    outcome = conn.execute(ACK, (job_id, token)).fetchone()
                    if outcome != ("acked",):
                        raise psycopg.Rollback


async def async_insert(job: AsyncRunningJob) -> None:
    """Like `insert`, for a coroutine."""
    count_job()
    async with job.transaction() as conn:
        await conn.execute(INSERT, (job.job_id,))


async def async_loop(worker: str) -> None:
    """Like `loop`, for a coroutine."""
    async with await psycopg.AsyncConnection.connect(URI, autocommit=True) as conn:
        while jobs := await (await conn.execute(CLAIM, (worker, LOOP_CLAIM))).fetchall():
            for job_id, token, *_ in jobs:
                count_job()
                async with conn.transaction():
                    await conn.execute(INSERT, (job_id,))
                    acked = await conn.execute(ACK, (job_id, token))
                    if await acked.fetchone() != ("acked",):
                        raise psycopg.Rollback


async def async_main() -> None:
    """Run a contender that has as many tasks as the others have threads."""
    if NAME == "asyncio psycopg loop":
        await asyncio.gather(*(async_loop(f"loop {number}") for number in range(THREADS)))
    else:
        async with AsyncClient(URI) as client:
            await AsyncWorker(client, {"bench": async_insert}, concurrency=THREADS).run()


def work(handler: Any, concurrency: int) -> None:
    """Run one worker."""
    with Client(URI) as client:
        Worker(client, {"bench": handler}, concurrency=concurrency).run()


def main() -> None:
    """Run the contender."""
    report()
    if NAME.startswith("asyncio"):
        asyncio.run(async_main())
        return
    with ThreadPoolExecutor(THREADS) as threads:
        if NAME == "psycopg loop":
            running = [threads.submit(loop, f"loop {number}") for number in range(THREADS)]
        elif NAME in BATCH_WORKERS:
            consumer = BatchConsumer(count_batch, size=BATCH_SIZE)
            workers = range(BATCH_WORKERS[NAME])
            running = [threads.submit(work, consumer, BATCH_THREADS) for _ in workers]
        else:
            running = [threads.submit(work, insert, THREADS)]
        for one in as_completed(running):
            one.result()


if __name__ == "__main__":
    NAME, URI = sys.argv[1:3]
    JOBS = int(sys.argv[4])
    main()
