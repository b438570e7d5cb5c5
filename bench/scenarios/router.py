"""The server CPU time per job on a router and on its shard."""

from __future__ import annotations

from collections import Counter, defaultdict
from contextlib import ExitStack

import psycopg

from bench.harness.contenders import enqueue, enqueue_many
from bench.harness.cpu_time import cpu_seconds
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Connection, Server
from pgq_sql.router._local import start_cluster

CALLS = {1: 150, 100: 30}
"""The enqueue calls in a slice, by batch size."""
SLICES = 8
CLAIM = "select array_agg(job_id), array_agg(token) from pgq_sql.claim('bench', 'w', %s)"
ACK = """select count(*) from pgq_sql.ack_many(%s::bigint[], %s::bigint[])
    where outcome = 'acked'"""
PROCESSES = "select pid from pg_stat_activity where backend_type = 'client backend'"


def measure(_: Server, scale: float) -> Round:
    """Return the microseconds per job of enqueue, claim and ack, with and without a router."""
    seconds: dict[str, float] = defaultdict(float)
    jobs: Counter[str] = Counter()
    with ExitStack() as stack:
        cluster = start_cluster(stack, 1, fsync=True)
        router, shard = (
            stack.enter_context(psycopg.connect(dsn, autocommit=True))
            for dsn in (cluster.dsn, *cluster.shards)
        )
        router.execute("select pgq_sql.create_queue('bench')")
        cases = [(producer, batch) for producer in (router, shard) for batch in CALLS]
        for producer, batch in cases:
            _run(producer, shard, batch, 10)
        on_shard = [pid for (pid,) in shard.execute(PROCESSES)]
        routed = {"router": [router.info.backend_pid], "shard": on_shard}
        for producer, batch in shuffled(cases * max(1, round(SLICES * scale))):
            measured = routed if producer is router else {"single server": on_shard}
            before = {name: cpu_seconds(pids) for name, pids in measured.items()}
            _run(producer, shard, batch, CALLS[batch])
            for name, pids in measured.items():
                seconds[f"{name}, {batch}"] += cpu_seconds(pids) - before[name]
                jobs[f"{name}, {batch}"] += batch * CALLS[batch]
    return {name: 1e6 * seconds[name] / count for name, count in jobs.items()}


def _run(producer: Connection, shard: Connection, batch: int, calls: int) -> None:
    statement = (enqueue() if batch == 1 else enqueue_many(batch)).script.encode()
    for _ in range(calls):
        producer.execute(statement)
        acked = shard.execute(ACK, shard.execute(CLAIM, [batch]).fetchone()).fetchone()
        if acked != (batch,):
            raise RuntimeError(f"expected {batch} acks, got {acked}")


SCENARIOS = [
    Scenario(
        "router",
        measure,
        [
            Row(f"{part} CPU, batches of {batch}", f"{part}, {batch}", f"single server, {batch}")
            for batch in CALLS
            for part in ("router", "shard")
        ],
        unit="µs/job",
        lower_is_better=True,
        long=True,
    )
]
