"""Measures `pgq migrate` under load, from the previous and from the oldest release."""

from __future__ import annotations

from functools import partial

from bench.harness import migration
from bench.harness.baseline import COMMITS
from bench.harness.delays import Delays
from bench.harness.migration import Plan
from bench.harness.scenario import Round, Scenario
from bench.harness.server import Server

GROUP = "upgrade"
DELAYS = Delays(3, 1)
RELEASE = "release"
"""The number of the older release. It is stored because "previous" changes its meaning."""


def measure(release: str, _: Server, scale: float) -> Round:
    """Return the figures of one upgrade, or raise an error if it had a fault."""
    plan = Plan(
        release,
        jobs=round(Plan.jobs * scale),
        history=round(Plan.history * scale),
        seconds=max(1, Plan.seconds * scale),
    )
    with Server.temporary(DELAYS) as server:
        figures = migration.run(server, plan)
    if figures[migration.FAULTS]:
        raise RuntimeError(f"the upgrade from {release} had the faults that are printed above")
    return {RELEASE: int(release), **figures}


SCENARIOS = [
    Scenario(f"{GROUP}-{name}", partial(measure, release), rows=[], long=True)
    for name, release in {"previous": max(COMMITS), "oldest": min(COMMITS)}.items()
]
