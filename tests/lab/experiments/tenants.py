"""Pauses groups and changes their limits under load, with crashes.

Five sessions call `claim`, `claim_group`, `settle_and_claim` and `pop` while two enqueue. They roll
back claims, retry and release jobs, and let leases expire. Another session pauses and resumes
groups and changes their rates and slots. Sessions are terminated at random, and the server crashes
once in each run. The runs alternate between FIFO and round robin, and between a `group_limit` of 1,
3 and `unlimited()`. Every second run adds random delays inside the SQL functions.

Each claim records its attempts in its own transaction. An attempt is checked against a pause or
limit if its claim began after that setting was committed and returned before the next change
began. Order is checked in the groups that always had one slot. At the end, claims alone must empty
the queue, without a call of `sweep`.

A claim postpones a job if its group is paused or has reached its rate limit.
"""

import time
from argparse import Namespace
from collections import Counter
from functools import partial
from itertools import count, product

from harness import claim_paths
from harness.load.crashes import crash
from harness.load.tenant_checks import UNLIMITED
from harness.load.tenants import DELAYS, Plan, Tenants
from lab.environment import describe, installed_database, private_server
from lab.records import Outcome
from support.postgres.private_server import Node

SUMMARY = """
{attempts started} attempts in {groups} groups must respect {pauses} pauses and {changes of limits}
changes of limits.
"""
MINUTES = 2
PROMISES = (12, 15)
CLAIM_PATHS = ("group limits", "round robin", "group batch", "pop")

QUEUES = list(product(("fifo", "round_robin"), (1, 3, UNLIMITED)))
CRASHES = ("postmaster killed", "immediate shutdown")
LABELS = {
    "rate": "attempts above a group's rate",
    "pause": "attempts in a paused group",
    "slots": "attempts above a group's limit of running jobs",
    "order": "attempts out of order",
    "unfinished": "jobs left unfinished",
}


def crash_and_recover(node: Node, kind: str) -> None:
    crash(node, kind, None)
    node.start()


def run(options: Namespace) -> Outcome:
    figures: Counter[str] = Counter()
    violations = dict.fromkeys(LABELS.values(), 0)
    details = []
    leases: Counter[str] = Counter()
    deadline = time.monotonic() + options.minutes * 60
    with private_server(options.pg) as private:
        for number in count():
            series, index = divmod(number, len(QUEUES))
            if series > 0 and time.monotonic() > deadline:
                break
            plan = Plan(options.seed + number, *QUEUES[index])
            with installed_database(private.server) as dsn:
                claim_paths.observe(dsn)
                tenants = Tenants(dsn, plan, *(DELAYS if (series + index) % 2 else []))
                found = tenants.run(
                    partial(crash_and_recover, private.node, CRASHES[index // 2 % 2])
                )
                leases += claim_paths.leases(dsn)
            figures.update({"runs": 1} | tenants.figures)
            for name, offending in found.items():
                violations[LABELS[name]] += len(offending)
                details += [f"{plan}: {name}: {item}" for item in offending[:5]]
        return Outcome(describe(private.server), dict(figures), violations, details, leases=leases)
