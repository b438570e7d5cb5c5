"""Compares the CPU time and WAL of a task whose argument is nested JSON of three sizes.

The jobs and workers are those of `steady`, and pgq_sql's queue keeps a week of history. The
contenders run in turn. A load includes no sweep or checkpoint.
"""

from __future__ import annotations

import json
import random
from contextlib import ExitStack
from dataclasses import replace

import psycopg

from bench.harness import steady_load
from bench.harness.cpu_time import cpu_seconds_with_descendants
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Connection, Server
from bench.harness.task_queues import CELERY, DEFAULT, PROCRASTINATE, TaskQueue, available

SIZES = {"60 bytes": 60, "2 kB": 2000, "20 kB": 20_000}
RATE, SECONDS = 50, 3
PEERS = (PROCRASTINATE, CELERY)
PRODUCER, WORKER, SERVER, WAL = "producer CPU time", "worker CPU time", "server CPU time", "WAL"
FIGURES = (PRODUCER, WORKER, SERVER, WAL)


def document(size: int) -> str:
    """Return a JSON object of this many bytes, with the ids, numbers and URLs of a webhook."""
    chance = random.Random(size)

    def line() -> dict[str, object]:
        key = chance.randbytes(12).hex()
        return {
            "id": key,
            "amount": chance.randrange(100_000),
            "url": f"https://example.com/lines/{key}",
            "period": {"start": chance.randrange(10**9), "end": chance.randrange(10**9)},
            "price": {"id": chance.randbytes(12).hex(), "rate": chance.randrange(2500) / 100},
            "tags": chance.sample(["new", "paid", "gift", "export"], 2),
            "note": None,
        }

    value = {"lines": [line() for _ in range(size // 280)], "signature": ""}
    missing = size - len(json.dumps(value))
    return json.dumps(value | {"signature": chance.randbytes(missing).hex()[:missing]})


def _counters(queue: TaskQueue, monitor: Connection) -> Round:
    server = 1000 * cpu_seconds_with_descendants([queue.server_pid])
    producer = 1000 * cpu_seconds_with_descendants([queue.producer.popen.pid])
    worker = 1000 * queue.cpu_seconds() - server - producer
    counters = {PRODUCER: producer, WORKER: worker, SERVER: server}
    if queue.database:
        [(wal,)] = monitor.execute("select pg_current_wal_insert_lsn() - '0/0'")
        counters[WAL] = float(wal)
    return counters


def measure(server: Server, scale: float) -> Round:
    """Return each contender's figures per job at each size."""
    libraries = [DEFAULT, *(peer for peer in PEERS if peer in available())]
    offsets = steady_load.random_times(round(RATE * SECONDS * scale), SECONDS * scale)
    warm_up, result = steady_load.WARM_UP_SECONDS * scale, {}
    for label, size in SIZES.items():
        for library in shuffled(libraries):
            with ExitStack() as stack:
                monitor = stack.enter_context(psycopg.connect(server.uri, autocommit=True))
                sized = replace(library, document=document(size))
                queue = steady_load.start(stack, server, sized, 1, len(offsets), warm_up)
                before = _counters(queue, monitor)
                steady_load.offer(queue, steady_load.FIRST_MEASURED, offsets)
                for figure, value in _counters(queue, monitor).items():
                    used = value - before[figure]
                    result[f"{library.name}, {label}: {figure}"] = used / len(offsets)
    return result


ROWS = [
    Row(
        f"{label}: {figure}",
        f"{DEFAULT.name}, {label}: {figure}",
        f"{peer.name}, {label}: {figure}",
        unit="bytes/job" if figure == WAL else "ms/job",
    )
    for label in SIZES
    for figure in FIGURES
    for peer in PEERS
    if figure != WAL or not peer.on_redis
]
WORKS = list(dict.fromkeys(row.work for row in ROWS))
SCENARIOS = [Scenario("payloads", measure, ROWS, lower_is_better=True, long=True)]
