"""Runs a backlog of typed tasks in one worker, and prints its jobs per second.

The argument is a `Load` as JSON. Child processes import this module to find the tasks.
"""

from __future__ import annotations

import asyncio
import json
import sys
import threading
import time
from datetime import timedelta
from typing import Any

from pgq_sql import AsyncClient, Client
from pgq_sql.tasks import Tasks

WARM_UP = 1.0
"""The seconds after the first ack that do not count."""

tasks = Tasks(Client())


@tasks.task(queue="plain")
def plain(seconds: float) -> None:
    """Sleep in a thread."""
    if seconds:
        time.sleep(seconds)


@tasks.task(queue="plain")
async def async_plain(seconds: float) -> None:
    """Sleep in the event loop."""
    if seconds:
        await asyncio.sleep(seconds)


@tasks.task(queue="transactional", transactional=True)
def transactional(conn: Any, seconds: float) -> None:
    """Run one statement in a thread."""
    conn.execute("select pg_sleep(%s)", [seconds])


@tasks.task(queue="transactional", transactional=True)
async def async_transactional(conn: Any, seconds: float) -> None:
    """Run one statement in the event loop."""
    await conn.execute("select pg_sleep(%s)", [seconds])


def measure(worker: Any, load: dict[str, Any]) -> None:
    """Print the rate of the running worker, and stop it."""
    while not worker.report.acked:
        time.sleep(0.01)
    time.sleep(WARM_UP)
    began, before = time.monotonic(), worker.report.acked
    time.sleep(load["seconds"])
    acked, seconds = worker.report.acked, time.monotonic() - began
    worker.stop()
    assert acked < 0.95 * load["jobs"], "the backlog is too small"
    print((acked - before) / seconds)


def main(load: dict[str, Any]) -> None:
    """Fill the queue, and run the worker."""
    is_async, queue = load["runner"] == "coroutines", load["queue"]
    task = globals()[f"async_{queue}" if is_async else queue]
    rate: dict[str, Any] = {"rate_limit": 10_000, "rate_interval": timedelta(milliseconds=100)}
    with Client() as client:
        client.create_queue(queue, **(rate if load["has_rate"] else {}))
        for _ in range(load["jobs"] // 1000):
            task.enqueue_many([task.prepare(load["job_seconds"])] * 1000)
        own = AsyncClient(load["worker_dsn"]) if is_async else None
        with tasks.bind(Client(load["worker_dsn"]), own):
            options: Any = {"processes": 4} if load["runner"] == "children" else {}
            worker: Any = (tasks.async_worker if is_async else tasks.worker)([queue], **options)
            threading.Thread(target=measure, args=[worker, load]).start()
            _ = asyncio.run(worker.run()) if is_async else worker.run()


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
