"""All scenarios, in the order in which they run."""

from __future__ import annotations

from bench.scenarios import (
    bare_insert,
    calls,
    claimers,
    disk,
    groups,
    handlers,
    libraries,
    life,
    processes,
    resources,
    router,
    snapshot,
    steps,
    storage,
    task_cpu,
    task_processes,
    tasks,
    transfer,
    waiting,
    web,
)

SCENARIOS = [
    *tasks.SCENARIOS,
    *life.SCENARIOS,
    *calls.SCENARIOS,
    *claimers.SCENARIOS,
    *disk.SCENARIOS,
    *bare_insert.SCENARIOS,
    *libraries.SCENARIOS,
    *handlers.SCENARIOS,
    *steps.SCENARIOS,
    *task_cpu.SCENARIOS,
    *task_processes.SCENARIOS,
    *processes.SCENARIOS,
    *groups.SCENARIOS,
    *snapshot.SCENARIOS,
    *waiting.SCENARIOS,
    *router.SCENARIOS,
    *web.SCENARIOS,
    *storage.SCENARIOS,
    *resources.SCENARIOS,
    *transfer.SCENARIOS,
]
