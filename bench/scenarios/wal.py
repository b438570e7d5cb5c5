"""The WAL of a job's enqueue, claim and ack, in batches of 100."""

from __future__ import annotations

from bench.harness.contenders import (
    claim,
    enqueue_many,
    lifecycle,
    read,
    send_batch,
)
from bench.harness.pgbench import pgbench
from bench.harness.scenario import Round, Row, Scenario
from bench.harness.server import Server

LOADS = {
    "pgq_sql": lifecycle(enqueue_many(100), claim(100)),
    "pgmq": lifecycle(send_batch(100), read(100)),
}


def wal_per_job(server: Server, scale: float) -> Round:
    """Return the bytes of WAL per job."""
    position = "select pg_current_wal_insert_lsn() - '0/0'"
    result = {}
    for name, load in LOADS.items():
        with server.database(load.schema()) as database, pgbench(database, load) as running:
            [(before,)] = running.conn.execute(position)
            running.run(3 * scale)
            [(after,)] = running.conn.execute(position)
            [(jobs, _)] = running.finish()
            result[name] = float(after - before) / jobs
    return result


SCENARIOS = [
    Scenario(
        "wal",
        wal_per_job,
        [Row("WAL of enqueue, claim and ack of 100", "pgq_sql", "pgmq")],
        unit="bytes/job",
        lower_is_better=True,
        long=True,
    ),
]
