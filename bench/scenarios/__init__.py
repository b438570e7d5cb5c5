"""All scenarios, in the order in which they run."""

from __future__ import annotations

from bench.scenarios import (
    calls,
    commands,
    commits,
    disk,
    distance,
    fleet,
    groups,
    handlers,
    libraries,
    life,
    payloads,
    resources,
    snapshot,
    task_options,
    tasks,
    transfer,
    upgrades,
    wal,
    web,
)

GROUPS = {
    distance.GROUP: [each.name for each in distance.SCENARIOS],
    commits.GROUP: [each.name for each in commits.SCENARIOS],
    upgrades.GROUP: [each.name for each in upgrades.SCENARIOS],
}
"""The scenarios that simulate a remote server, by the name that selects them together."""

SCENARIOS = [
    *distance.SCENARIOS,
    *commits.SCENARIOS,
    *commands.SCENARIOS,
    *tasks.SCENARIOS,
    *payloads.SCENARIOS,
    *life.SCENARIOS,
    *calls.SCENARIOS,
    *fleet.SCENARIOS,
    *disk.SCENARIOS,
    *libraries.SCENARIOS,
    *handlers.SCENARIOS,
    *task_options.SCENARIOS,
    *groups.SCENARIOS,
    *snapshot.SCENARIOS,
    *web.SCENARIOS,
    *wal.SCENARIOS,
    *resources.SCENARIOS,
    *transfer.SCENARIOS,
    *upgrades.SCENARIOS,
]
