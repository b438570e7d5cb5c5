"""Compares each SQL call with its counterpart in pgmq.

pgmq has no dedup keys, so an enqueue with one is compared with the plain `pgmq.send`.
A row keeps no history unless it has history or default settings. With default settings, a sweep
runs once a second.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from bench.harness.contenders import (
    DEFAULTS,
    claim,
    enqueue,
    enqueue_many,
    read,
    send,
    send_batch,
)
from bench.harness.scenario import Row, Scenario
from bench.scenarios.sql import pair, throughput

ENQUEUES = {"bare": enqueue(), "dedup": enqueue(", dedup_key => random()::text"), "pgmq": send()}

SCENARIOS = [
    Scenario(
        "enqueue",
        partial(throughput, ENQUEUES),
        [Row("enqueue", "bare", "pgmq"), Row("enqueue with a dedup key", "dedup", "pgmq")],
    ),
    pair(
        "enqueue-many",
        # A bare insert into our table, with its indexes, already costs more than pgmq's call.
        Row("enqueue_many of 100", "pgq_sql", "pgmq", 0.75),
        enqueue_many(100),
        send_batch(100),
    ),
    *(
        Scenario(
            f"claim-{n}",
            partial(
                throughput,
                {
                    "defaults": replace(claim(n, DEFAULTS), sweeps=True),
                    "pgq_sql": claim(n),
                    "pgmq": read(n),
                },
            ),
            [
                Row(f"claim and ack of {n} with default settings", "defaults", "pgmq", by_default),
                Row(f"claim and ack of {n}", "pgq_sql", "pgmq", without_history),
            ],
        )
        # In a small batch, both spend most of the time on the start of statements and commits.
        for n, by_default, without_history in ((1, 0.95, 1.0), (100, 1.0, 1.4))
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
]
