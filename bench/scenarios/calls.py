"""Compares each SQL call with its counterpart in pgmq.

An enqueue is compared with the matching form of `pgmq.send`, or with its plain form for priorities
and dedup keys, which pgmq lacks. These forms call the one with all arguments, which
`enqueue-options` also measures directly. `old-transaction` times ten calls and the commit through
psycopg, one session at a time, 1 s after BEGIN.
"""

from __future__ import annotations

import time
from contextlib import ExitStack
from functools import partial

from bench.harness.contenders import (
    HEADERS,
    claim,
    enqueue,
    enqueue_many,
    read,
    send,
    send_batch,
    settle_and_claim,
)
from bench.harness.pgbench import rate
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Server
from bench.scenarios.sql import pair, throughput

ENQUEUES = {"bare": enqueue(), "dedup": enqueue(", dedup_key => random()::text"), "pgmq": send()}
OPTIONS = {
    "bare": enqueue(),
    "headers": enqueue(f", headers => {HEADERS}"),
    "delay": enqueue(", delay => '60 s'"),
    "priority": enqueue(", priority => 5"),
    "pgmq": send(),
    "pgmq, headers": send(f", {HEADERS}"),
    "pgmq, delay": send(", 60"),
    "pgmq, all arguments": send(", null, clock_timestamp()"),
}


def old_transaction(server: Server, scale: float) -> Round:
    """Return the jobs per second of ten calls and a commit in transactions that are 1 s old."""
    loads = {"pgq_sql": enqueue(), "pgmq": send()}
    sessions, calls = max(1, round(20 * scale)), 10
    seconds: dict[str, list[float]] = {name: [] for name in loads}
    with ExitStack() as stack:
        turns = []
        for name, load in loads.items():
            database = stack.enter_context(server.database(load.schema()))
            turns += [(name, stack.enter_context(database.connect())) for _ in range(sessions)]
        for _ in range(1 + max(1, round(3 * scale))):
            for _, conn in turns:
                conn.execute("begin; select 1", prepare=False)
            time.sleep(1)
            for name, conn in shuffled(turns):
                start = time.monotonic()
                for _ in range(calls):
                    conn.execute(loads[name].script.encode(), prepare=True)
                conn.commit()
                seconds[name].append(time.monotonic() - start)
    # Each session's first transaction is its warm-up.
    return {name: rate([(calls, s) for s in each[sessions:]]) for name, each in seconds.items()}


SCENARIOS = [
    Scenario(
        "enqueue",
        partial(throughput, ENQUEUES),
        [Row("enqueue", "bare", "pgmq"), Row("enqueue with a dedup key", "dedup", "pgmq")],
    ),
    Scenario(
        "enqueue-options",
        partial(throughput, OPTIONS),
        [
            Row("enqueue", "bare", "pgmq, all arguments"),
            Row("enqueue with headers", "headers", "pgmq, headers"),
            Row("enqueue with a delay", "delay", "pgmq, delay"),
            Row("enqueue with a priority", "priority", "pgmq"),
        ],
        long=True,
    ),
    Scenario(
        "old-transaction",
        old_transaction,
        [Row("enqueue in a transaction 1 s old", "pgq_sql", "pgmq")],
        long=True,
    ),
    pair(
        "enqueue-many",
        # A bare insert into our table, with its indexes, already costs more than pgmq's call.
        Row("enqueue_many of 100", "pgq_sql", "pgmq", 0.75),
        enqueue_many(100),
        send_batch(100),
    ),
    *(
        pair(
            f"claim-{n}",
            # In a small batch, both spend most of the time on the start of statements and commits.
            Row(f"claim and ack of {n}", "pgq_sql", "pgmq", 1.4 if n == 100 else 1.0),
            claim(n),
            read(n),
            long=n == 10,
        )
        for n in (1, 10, 100)
    ),
    *(
        pair(
            f"history-{n}",
            Row(
                f"claim and ack of {n} with history",
                "pgq_sql",
                "pgmq, archive",
                1.25 if n == 100 else 1.0,
            ),
            claim(n, ", keep_done => '1 day'"),
            read(n, "archive"),
            long=True,
        )
        for n in (1, 100)
    ),
    pair(
        "settle-and-claim",
        # It saves one of two commits, but runs the statements of both a claim and an ack.
        Row("settle_and_claim of 1", "pgq_sql", "pgmq", 1.3),
        settle_and_claim(),
        read(1),
        long=True,
    ),
]
