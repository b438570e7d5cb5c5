"""The experiments, in the order of the page."""

from __future__ import annotations

from lab.crashes import CRASHES_UNDER_LOAD
from lab.failover import FAILOVER
from lab.histories import HISTORIES
from lab.intruders import INTRUDERS
from lab.killed_workers import WORKERS
from lab.models import MODELS
from lab.mutants import MUTANTS
from lab.network import NETWORK
from lab.pooler import POOLER
from lab.random_steps import STEPS
from lab.soaking import SOAK
from lab.versions import VERSIONS

EXPERIMENTS = {
    one.name: one
    for one in (
        WORKERS,
        CRASHES_UNDER_LOAD,
        FAILOVER,
        NETWORK,
        POOLER,
        HISTORIES,
        STEPS,
        MODELS,
        MUTANTS,
        SOAK,
        VERSIONS,
        INTRUDERS,
    )
}
