"""Disk space per job: the growth of all tables of the schema, with their indexes and TOAST.

The payload is a JSON object of 60 bytes, and each call handles 100 jobs. The first figure is from
enqueueing 100,000 jobs into an empty queue. For the second, 20,000 jobs are enqueued, claimed and
acked while another session holds a snapshot, so that no space can be reused. pgq_sql keeps no
history, and pgmq deletes its messages. WAL is not counted.
"""

from __future__ import annotations

import subprocess

from bench.harness.contenders import claim, enqueue_many, lifecycle, read, send_batch
from bench.harness.pgbench import Load
from bench.harness.scenario import Round, Row, Scenario
from bench.harness.server import TIMEOUT, Server

BATCH = 100
QUEUED = 100_000
FINISHED = 20_000
CONTENDERS = {
    "pgq_sql": (enqueue_many(BATCH), claim(BATCH)),
    "pgmq": (send_batch(BATCH), read(BATCH)),
}
SIZE = """select sum(pg_total_relation_size(oid)) from pg_class
    where relkind = 'r' and relnamespace::regnamespace::text in ('pgq_sql', 'pgmq')"""


def growth(server: Server, load: Load, jobs: float) -> float:
    """Return the bytes per job that a load adds to a new database, under a held snapshot."""
    runs = max(1, round(jobs / load.jobs))
    with server.database(load.schema()) as database, database.connect() as holder:
        holder.execute("begin isolation level repeatable read")
        [(before,)] = holder.execute(SIZE)
        subprocess.run(
            [server.programs / "pgbench", *f"-n -M prepared -f - -t {runs}".split(), database.dsn],
            input=load.script.encode(),
            stdout=subprocess.DEVNULL,
            timeout=TIMEOUT,
            check=True,
        )
        [(after,)] = holder.execute(SIZE)
    return float(after - before) / (runs * load.jobs)


def measure(server: Server, scale: float) -> Round:
    """Return each contender's bytes per queued job and per finished job."""
    result = {}
    for name, (producer, consumer) in CONTENDERS.items():
        life = lifecycle(producer, consumer)
        result[f"{name}, queued"] = growth(server, producer, QUEUED * scale)
        result[f"{name}, finished"] = growth(server, life, FINISHED * scale)
    return result


ROWS = [
    Row("disk per queued job", "pgq_sql, queued", "pgmq, queued"),
    Row("disk per finished job under a held snapshot", "pgq_sql, finished", "pgmq, finished"),
]
SCENARIOS = [Scenario("disk", measure, ROWS, unit="bytes/job", lower_is_better=True)]
