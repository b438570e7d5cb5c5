"""Many sessions that claim from one queue, against as many sessions of pgmq.

8, 32 or 100 pgbench sessions each claim 10 jobs and ack them in a second transaction.
pgq_sql runs `claim` and `ack_many`, and pgmq `read` and `delete`. Both queues are logged and keep
no history. The contenders take turns in slices of 0.4 s, and the backlog of 50,000 jobs is
refilled between slices.
"""

from __future__ import annotations

from dataclasses import replace

from bench.harness.contenders import claim, read
from bench.harness.scenario import Round, Row, Scenario
from bench.harness.server import Server
from bench.scenarios import sql

ROWS = {
    n: Row(f"claim and ack of 10, {n} claimers", f"pgq_sql, {n} claimers", f"pgmq, {n} claimers")
    for n in (8, 32, 100)
}


def measure(server: Server, scale: float) -> Round:
    """Return the jobs per second of each contender and number of sessions."""
    result: Round = {}
    for clients, row in ROWS.items():
        loads = {
            row.ours: replace(claim(10), clients=clients),
            row.against: replace(read(10), clients=clients),
        }
        result |= sql.throughput(loads, server, scale, slices=5, seconds=0.4)
    return result


SCENARIOS = [Scenario("claimers", measure, list(ROWS.values()))]
