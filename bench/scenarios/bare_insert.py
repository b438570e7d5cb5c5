"""The overhead of `enqueue_many`, against one INSERT that writes the same rows into `job`.

Four pgbench sessions each add 100 jobs per transaction with a prepared statement, and receive their
ids. The bare insert does not read the queue's settings, validate payloads, register as a producer
or notify consumers. The contenders take turns in slices of 0.1 s.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from bench.harness.contenders import PAYLOAD, bare_insert, enqueue_many
from bench.harness.scenario import Row, Scenario
from bench.scenarios import sql

OURS = enqueue_many(100)
BARE = replace(OURS, script=bare_insert(f"array_fill({PAYLOAD}, array[100])"))

SCENARIOS = [
    Scenario(
        "bare-insert",
        partial(sql.throughput, {"enqueue_many": OURS, "bare insert": BARE}),
        # The checks of the payloads and the call itself take about a fifth of the instructions.
        [Row("enqueue_many of 100", "enqueue_many", "bare insert", 0.8)],
    )
]
