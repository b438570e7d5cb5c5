"""Shares two named limits among three queues, with kills and a crash.

A threaded worker, an asyncio worker and two processes that use only SQL serve a plain, a grouped
and a round-robin queue. The queues are kept full of jobs with random costs, from 0 to more than the
amount. The SQL consumers call `claim`, `claim_group`, `settle_and_claim` and `pop`. They roll back
claims, retry and release jobs, and let leases expire. Another session pauses and resumes the limits
and changes their amounts. About every five seconds, a consumer is killed with SIGKILL and replaced.
Halfway through the run, the postmaster is killed.

A trigger records each lease in the claim's transaction, with the costs from the job's payload. The
checks read no table of the limits. The window that ends with a claim must stay within the largest
amount that may have applied to that claim, and an oversized job must be alone in it. A claim is
checked against a pause if it began after the pause was committed and returned before the resume
began. A job has starved if newer jobs used more than 10 times the amount before its first claim.
Each job whose producer saw its commit must be claimed and acked.

The checks concern claims, not the times at which handlers begin.
"""

import tempfile
from argparse import Namespace
from pathlib import Path

from harness import claim_paths
from harness.load.limits import Limits
from lab.environment import describe, installed_database, private_server
from lab.records import Outcome

SUMMARY = """
{claims} claims must respect the windows, {pauses} pauses and {changes of limits} changes of
limits. No job may be lost or starve.
"""
MINUTES = 2
PROMISES = (1, 20)
CLAIM_PATHS = ("named limits", "round robin", "group batch", "queue list", "pop")

LABELS = {
    "window": "claims above a named limit",
    "pause": "claims during a pause",
    "starved": "jobs that starved",
    "unfinished": "jobs left unfinished",
    "lost": "committed jobs lost",
}


def run(options: Namespace) -> Outcome:
    with (
        private_server(options.pg) as private,
        installed_database(private.server) as dsn,
        tempfile.TemporaryDirectory(prefix="pgq-lab-") as logs,
    ):

        def crash() -> None:
            private.node.kill()
            private.node.start()

        claim_paths.observe(dsn)
        limits = Limits(dsn, options.seed)
        found = limits.run(options.minutes * 60, Path(logs), crash)
        violations = {label: len(found[name]) for name, label in LABELS.items()}
        details = [f"{LABELS[name]}: {item}" for name in found for item in found[name][:5]]
        return Outcome(
            describe(private.server),
            dict(limits.figures),
            violations | {"consumers that failed": len(limits.failed_consumers)},
            details + limits.failed_consumers,
            leases=claim_paths.leases(dsn),
        )
