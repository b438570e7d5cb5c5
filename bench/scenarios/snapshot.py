"""The rate that a queue keeps while a REPEATABLE READ transaction stays open.

The variants and a plain queue without a snapshot take turns, so a change in the machine's speed
cancels in the ratio. Each therefore runs for 10 of the 60 s, and leaves about a sixth of the dead
rows that it would leave if it ran throughout. The limits are never reached.
"""

from __future__ import annotations

from contextlib import ExitStack

from bench.harness.contenders import (
    claim,
    enqueue_many,
    lifecycle,
)
from bench.harness.pgbench import pgbench, rate
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Server
from bench.scenarios.groups import GROUP_RATE
from bench.scenarios.sql import SLICE

CONTROL = "no snapshot"
TEN_KEYS = ", dedup_keys => '{a,b,c,d,e,f,g,h,i,j}'"
TEN_GROUPS = ", group_keys => '{a,b,c,d,e,f,g,h,i,j}'"
HELD = {
    "plain": lifecycle(enqueue_many(10), claim(10)),
    "rate_limit": lifecycle(
        enqueue_many(10), claim(10, ", rate_limit => 10000, rate_interval => '100 ms'")
    ),
    "max_running": lifecycle(enqueue_many(10), claim(10, ", max_running => 100")),
    "rates of ten groups": lifecycle(enqueue_many(10, TEN_GROUPS), claim(10, GROUP_RATE)),
    "ten reused dedup keys": lifecycle(enqueue_many(10, TEN_KEYS), claim(10)),
}


def held_snapshot(server: Server, scale: float) -> Round:
    """Return each load's rate in the last fifth of a minute, as a percentage of the first fifth."""
    with ExitStack() as stack:
        running = {}
        for name, load in {CONTROL: lifecycle(enqueue_many(10), claim(10)), **HELD}.items():
            database = stack.enter_context(server.database(load.schema()))
            running[name] = stack.enter_context(pgbench(database, load))
            if name != CONTROL:
                # Without a transaction id, a snapshot retains rows only in its own database.
                holder = stack.enter_context(database.connect())
                holder.execute("begin isolation level repeatable read; select 1")
        fifth = max(3, round(12 * scale / SLICE / len(running)))
        for _ in range(5 * fifth):
            for each in shuffled(running.values()):
                each.run(SLICE)
        slices = {name: each.finish() for name, each in running.items()}
    return {name: 100 * rate(each[-fifth:]) / rate(each[:fifth]) for name, each in slices.items()}


SCENARIOS = [
    Scenario(
        "snapshot",
        held_snapshot,
        [Row(f"rate kept under a held snapshot, {name}", name, CONTROL, 0.8) for name in HELD],
        unit="% of initial rate",
        long=True,
    )
]
