"""Measures the throughput of SQL calls with pgbench."""

from __future__ import annotations

from contextlib import ExitStack
from functools import partial

from bench.harness.pgbench import Load, pgbench, rate
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Server

SLICE = 0.1
SLICES = 15


def throughput(loads: dict[str, Load], server: Server, scale: float) -> Round:
    """Return the jobs per second of loads that take turns."""
    with ExitStack() as stack:
        running = {}
        for name in shuffled(loads):
            database = stack.enter_context(server.database(loads[name].schema()))
            running[name] = stack.enter_context(pgbench(database, loads[name]))
        for _ in range(max(1, round(SLICES * scale))):
            for each in shuffled(running.values()):
                each.run(SLICE)
        return {name: rate(each.finish()) for name, each in running.items()}


def pair(name: str, row: Row, ours: Load, theirs: Load, *, long: bool = False) -> Scenario:
    """Return a scenario that compares the throughput of two loads."""
    loads = {row.ours: ours, row.against: theirs}
    return Scenario(name, partial(throughput, loads), [row], long=long)
