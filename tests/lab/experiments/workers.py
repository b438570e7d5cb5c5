"""Kills and suspends workers and restarts the server.

Threaded workers, asyncio workers, workers with the production guide's command and minimal workers
without heartbeats share the jobs while producers enqueue. The experiment kills workers, suspends
them until their leases expire, terminates sessions, and restarts the server with and without a
checkpoint. After the last fault, every worker must resume and every job must finish.

A job's effect is a row that its handler inserts. Effects and jobs differ in number, because some
jobs are dead-lettered on purpose, and an effect outside the transaction of the ack can be repeated.

Handlers also record the start and end of each attempt in a file. A worker that is never killed must
name the job in a warning or error for each attempt that it stopped, or that had to be repeated.

The long outages of the production workers are a restart of the server and their own suspension.
"""

import tempfile
from functools import partial
from pathlib import Path

from harness import claim_paths
from harness.load.chaos import Chaos, random_faults
from lab.environment import describe, installed_database, private_server
from lab.production import production_workers, with_production
from lab.records import Outcome

SUMMARY = """
{jobs} jobs ran through {fault: worker killed} kills, {fault: worker suspended} suspensions, and
{fault: fast restart} fast and {fault: immediate restart} immediate restarts. Every job must finish,
and no lost lease may settle one. An effect outside the transaction of the ack can be repeated.
"""
MINUTES = 5
PROMISES = (1, 2, 4, 5, 9)
CLAIM_PATHS = ("plain", "queue list")


def run(options):
    with (
        private_server(options.pg) as private,
        installed_database(private.server) as dsn,
        tempfile.TemporaryDirectory(prefix="pgq-lab-") as logs,
        production_workers(private.server, options.seed) as production,
    ):
        claim_paths.observe(dsn)
        chaos = Chaos(private, dsn, options.seed, Path(logs))
        figures, violations = chaos.run(random_faults(options.seed, options.minutes * 60))
        details = [worker.describe() for worker in chaos.failed_workers] + chaos.unnamed_attempts
        outcome = Outcome(
            describe(private.server), figures, violations, details, leases=claim_paths.leases(dsn)
        )
        production.outage(partial(private.node.stop, "fast"), private.node.start)
        production.outage(production.suspend, production.resume)
        return with_production(outcome, production.finish())
