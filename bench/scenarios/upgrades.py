"""Measures `pgq migrate` under load, from the previous release."""

from __future__ import annotations

from bench.harness import migration
from bench.harness.delays import Delays
from bench.harness.migration import PREVIOUS, Plan
from bench.harness.scenario import Round, Scenario
from bench.harness.server import Server

GROUP = "upgrade"
DELAYS = Delays(3, 1)
RELEASE = "release"
"""The number of the older release. It is stored because "previous" changes its meaning."""


def measure(_: Server, scale: float) -> Round:
    """Return the figures of one upgrade, or raise an error if it had a fault."""
    plan = Plan(
        jobs=round(Plan.jobs * scale),
        history=round(Plan.history * scale),
        seconds=max(1, Plan.seconds * scale),
    )
    with Server.temporary(DELAYS) as server:
        figures = migration.run(server, plan)
    if figures[migration.FAULTS]:
        raise RuntimeError(f"the upgrade from {PREVIOUS} had the faults that are printed above")
    return {RELEASE: int(PREVIOUS), **figures}


SCENARIOS = [Scenario(f"{GROUP}-previous", measure, rows=[], long=True)]
