"""A job's whole life: an enqueue, a claim and an ack, each in its own transaction.

Four pgbench sessions repeat the three prepared statements, with one job or 100 jobs per call.
pgq_sql runs `enqueue`, `claim` and `ack`, or their batch forms. pgmq runs `send`, `read` and
`delete`. Both queues are logged, keep no history and have a constant backlog of 10,000 jobs.
The contenders take turns in slices of 0.1 s.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from bench.harness.contenders import claim, enqueue, enqueue_many, read, send, send_batch
from bench.harness.pgbench import Load
from bench.harness.scenario import Row, Scenario
from bench.harness.server import Server
from bench.scenarios import sql

BACKLOG = 10_000
"""Without a backlog, concurrent claims could return short batches."""


def life(producer: Load, consumer: Load) -> Load:
    """Return a load whose sessions enqueue as many jobs as they consume."""

    def load_backlog(database: Server) -> None:
        assert consumer.fill
        with database.connect() as conn:
            for _ in range(0, BACKLOG, consumer.fill.jobs):
                conn.execute(consumer.fill.script.encode())
            conn.execute("vacuum analyze")

    script = producer.script + consumer.script
    return replace(consumer, script=script, fill=None, prepare=load_backlog)


SCENARIOS = [
    Scenario(
        f"life-{n}",
        partial(sql.throughput, {"pgq_sql": life(ours, claim(n)), "pgmq": life(theirs, read(n))}),
        [Row(f"enqueue, claim and ack of {n}", "pgq_sql", "pgmq")],
    )
    for n, ours, theirs in ((1, enqueue(), send()), (100, enqueue_many(100), send_batch(100)))
]
