"""Compares batch handlers with those of pg-boss.

Each worker empties a full queue, and is timed from its start to the last commit.

The handlers do nothing, and both sides keep finished jobs. pg-boss runs 4 workers in one process
(`localConcurrency`), with `batchSize: 5000` and `burstWhenBatchFull`. `BatchConsumer` runs in 3
workers in one process, or in 1, with `size=1000`, `concurrency=2` and `keep_done`.
"""

from __future__ import annotations

import time
from dataclasses import replace
from functools import partial

from bench.harness.contenders import our_schema
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Server, wait_until
from bench.harness.workers import Library, available_peers

FILL = 1000
"""The number of jobs in each enqueue call."""
BATCH = Library(
    "BatchConsumer",
    schema=partial(our_schema, ", keep_done => '1 day'"),
    program="handlers_main.py",
)
ONE_WORKER = replace(BATCH, name="BatchConsumer, 1 worker")
BOSS = "pg-boss"


def jobs_per_second(server: Server, library: Library, jobs: int, finished: str) -> float:
    """Return the rate of one contender. The FROM clause `finished` must then have a row per job."""
    producer = library if library.name == BOSS else Library("Client")
    with server.database(library.schema()) as database, database.connect() as conn:
        with producer.start(database, "produce") as process:
            for _ in range(jobs // FILL):
                process.enqueue(FILL)
        conn.execute("vacuum analyze")
        conn.execute("checkpoint")
        with library.start(database, "handle", jobs) as worker:
            start = worker.next_time()
            worker.next_time()
            wait_until(conn, f"select not exists (select from {library.unfinished})", 0.005)
            seconds = time.monotonic() - start
        [(rows,)] = conn.execute(f"select count(*) from {finished}".encode())
        if rows != jobs:
            raise RuntimeError(f"{library.name} left {rows} rows in {finished} after {jobs} jobs")
    return jobs / seconds


def batches(server: Server, scale: float) -> Round:
    """Return the jobs per second of each batch handler."""
    jobs = FILL * max(1, round(50 * scale))
    history = dict.fromkeys([BATCH, ONE_WORKER], "pgq_sql.done_job")
    history |= {peer: "pgboss.job" for peer in available_peers() if peer.name == BOSS}
    return {
        library.name: jobs_per_second(server, library, jobs, history[library])
        for library in shuffled(history)
    }


SCENARIOS = [
    Scenario(
        "batch",
        batches,
        [
            Row("no-op batch handlers with history", BATCH.name, BOSS, 1.3),
            Row("no-op batch handlers with history, 1 worker", ONE_WORKER.name, BOSS),
        ],
    ),
]
