"""Kills and suspends workers and restarts the server.

Threaded workers, asyncio workers and minimal workers without heartbeats run in separate processes
while producers enqueue. The experiment kills workers, suspends them until their leases expire,
terminates sessions, and restarts the server with and without a checkpoint. After the last fault,
every worker must resume and every job must finish.

A job's effect is a row that its handler inserts. Effects and jobs differ in number, because some
jobs are dead-lettered on purpose, and an effect outside the transaction of the ack can be repeated.
"""

import tempfile
from pathlib import Path

from harness import claim_paths
from harness.load.chaos import Chaos, random_faults
from lab.environment import describe, installed_database, private_server
from lab.records import Outcome

COUNTERS = ("sessions terminated", "job effects", "settlements")
MINUTES = 5
PROMISES = (1, 2, 4, 5, 9)
TRIALS = "jobs"
CLAIM_PATHS = ("plain", "queue list")


def run(options):
    with (
        private_server(options.pg) as private,
        installed_database(private.server) as dsn,
        tempfile.TemporaryDirectory(prefix="pgq-lab-") as logs,
    ):
        claim_paths.observe(dsn)
        chaos = Chaos(private, dsn, options.seed, Path(logs))
        figures, violations = chaos.run(random_faults(options.seed, options.minutes * 60))
        details = [worker.describe() for worker in chaos.failed_workers]
        return Outcome(
            describe(private.server), figures, violations, details, leases=claim_paths.leases(dsn)
        )
