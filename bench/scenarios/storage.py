"""The WAL of a job's enqueue, claim and ack, and the effect of unlogged storage."""

from __future__ import annotations

from functools import partial

from bench.harness.contenders import (
    claim,
    enqueue,
    enqueue_many,
    lifecycle,
    read,
    send_batch,
    unlogged,
)
from bench.harness.pgbench import Load, pgbench
from bench.harness.scenario import Round, Row, Scenario
from bench.harness.server import Server
from bench.scenarios.sql import pair

LIVES = {1: lifecycle(enqueue(), claim(1)), 100: lifecycle(enqueue_many(100), claim(100))}


def wal_per_job(loads: dict[str, Load], server: Server, scale: float) -> Round:
    """Return the bytes of WAL per job."""
    position = "select pg_current_wal_insert_lsn() - '0/0'"
    result = {}
    for name, load in loads.items():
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
        partial(
            wal_per_job, {"pgq_sql": LIVES[100], "pgmq": lifecycle(send_batch(100), read(100))}
        ),
        [Row("WAL of enqueue, claim and ack of 100", "pgq_sql", "pgmq")],
        unit="bytes/job",
        lower_is_better=True,
        long=True,
    ),
    *(
        pair(
            f"unlogged-{n}",
            Row(f"unlogged: enqueue, claim and ack of {n}", "unlogged", "logged"),
            unlogged(load),
            load,
            long=True,
        )
        for n, load in LIVES.items()
    ),
    Scenario(
        "unlogged-wal",
        partial(wal_per_job, {"unlogged": unlogged(LIVES[100]), "logged": LIVES[100]}),
        [Row("unlogged: WAL of enqueue, claim and ack of 100", "unlogged", "logged")],
        unit="bytes/job",
        lower_is_better=True,
        long=True,
    ),
]
