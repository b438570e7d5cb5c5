"""All scenarios, in the order in which they run."""

from __future__ import annotations

from bench.scenarios import (
    bare_insert,
    calls,
    commands,
    commits,
    cost,
    disk,
    distance,
    fleet,
    groups,
    handlers,
    libraries,
    life,
    payloads,
    resources,
    router,
    snapshot,
    steady,
    storage,
    task_cpu,
    task_options,
    tasks,
    transfer,
    web,
)

GROUPS = {
    distance.GROUP: [each.name for each in distance.SCENARIOS],
    commits.GROUP: [each.name for each in commits.SCENARIOS],
}
"""The scenarios that simulate a remote server, by the name that selects them together."""

SCENARIOS = [
    *distance.SCENARIOS,
    *commits.SCENARIOS,
    *commands.SCENARIOS,
    *tasks.SCENARIOS,
    *cost.SCENARIOS,
    *payloads.SCENARIOS,
    *steady.SCENARIOS,
    *life.SCENARIOS,
    *calls.SCENARIOS,
    *fleet.SCENARIOS,
    *disk.SCENARIOS,
    *bare_insert.SCENARIOS,
    *libraries.SCENARIOS,
    *handlers.SCENARIOS,
    *task_cpu.SCENARIOS,
    *task_options.SCENARIOS,
    *groups.SCENARIOS,
    *snapshot.SCENARIOS,
    *router.SCENARIOS,
    *web.SCENARIOS,
    *storage.SCENARIOS,
    *resources.SCENARIOS,
    *transfer.SCENARIOS,
]
