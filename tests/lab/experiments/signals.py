"""Runs jobs with steps and a signal while workers and the server crash.

A threaded worker, an asyncio worker and a worker with the production guide's command run jobs of
five transactional steps, with a wait after the third. Two sessions send each job's signal at one of
five times: at once, as the wait begins, during the wait, at its deadline, or after it has timed
out. A job whose wait times out waits again without a deadline, so only the signal can finish it.
One signal in ten is rolled back, and one in ten is followed by a second with another value. After
every 250 jobs, the experiment kills a worker or crashes the server.

Each step records its input and a random result in its own transaction, and each sender records its
signal in the same way. The checks compare these records after the last job has ended.

The production workers run through the server's crashes, and through one long outage.
"""

import tempfile
from argparse import Namespace
from collections.abc import Callable
from pathlib import Path

from harness import claim_paths
from harness.load import attempts, signal_ledger
from harness.load.signals import FAULTS, Signals
from lab.environment import describe, installed_database, private_server
from lab.production import production_workers, with_production
from lab.records import Outcome

SUMMARY = """
{jobs} jobs ran through {fault: worker killed} kills of workers. Each of their {step effects} steps
must commit once, and no signal may be lost.
"""
PROMISES = (16, 17, 18)
CLAIM_PATHS = ("plain",)


def add_options(add: Callable[..., object]) -> None:
    add("--jobs", type=int, default=10_000, help="default: %(default)s")


def run(options: Namespace) -> Outcome:
    with (
        private_server(options.pg) as private,
        installed_database(private.server) as dsn,
        tempfile.TemporaryDirectory(prefix="pgq-lab-") as logs,
        production_workers(private.server, options.seed) as production,
    ):
        claim_paths.observe(dsn)
        signals = Signals(private.node, dsn, options.seed, options.jobs, Path(logs))
        signals.run()
        with signals.pool.connect() as conn:
            figures = signal_ledger.figures(conn)
            found = signal_ledger.violations(conn)
        figures["attempts in child processes"] = sum(
            one.worker.startswith("children") for one in attempts.read(Path(logs))
        )
        violations = {label: len(rows) for label, rows in found.items()}
        details = [f"{label}: {row}" for label, rows in found.items() for row in rows[:5]]
        audit = attempts.LogAudit(Path(logs), signals.workers)
        # Only the last workers were never killed, and they may have started after the last crash.
        if compared := len(audit.stopped + audit.repeated):
            figures["attempts compared with the log"] = compared
            violations[attempts.UNNAMED] = len(audit.unnamed())
            details += audit.unnamed()
        outcome = Outcome(
            describe(private.server),
            {f"fault: {name}": signals.faults[name] for name in FAULTS} | figures,
            violations | {"workers that failed": len(signals.failed_workers)},
            details + [worker.describe() for worker in {*signals.failed_workers, *signals.workers}],
            leases=claim_paths.leases(dsn),
        )
        production.outage(private.node.kill, private.node.start)
        return with_production(outcome, production.finish())
