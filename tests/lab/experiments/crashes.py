"""Crashes the server under load.

Clients enqueue, claim and ack jobs and record every response. The experiment kills the postmaster,
kills a backend (PostgreSQL then ends all other sessions), or shuts the server down without a
checkpoint. It compares the tables with the clients' records after each recovery and after the queue
has drained. Finally, `pg_amcheck` verifies every table against its indexes.

The production workers run through these crashes, and then through two long outages, after a kill of
the postmaster and after a shutdown without a checkpoint.

A job counts as committed only if its producer received the response. A commit without a response
may also have succeeded, so more jobs can be acked than are counted as committed. After a crash,
PostgreSQL can reuse the id of a job that was never committed, which is no violation.
"""

from functools import partial

from bench.harness.delays import Delays
from harness import claim_paths
from harness.load.crashes import KINDS, Crashes
from lab.environment import describe, installed_database, private_server
from lab.production import production_workers, with_production
from lab.records import Outcome
from support.fixtures import dbname_of

SUMMARY = """
{jobs committed} jobs ran through {crashes} crashes. No committed job or ack may be lost, and
`pg_amcheck` must find no corruption. This tests process crashes, not power loss.
"""
MAY_BE_ZERO = ("jobs whose commit got no response", "ids of rolled-back jobs")
DELAYS = True
PROMISES = (1, 2, 4, 9, 10)
CLAIM_PATHS = ("plain",)


def add_options(add):
    add("--times", type=int, default=21, help="number of crashes (default: %(default)s)")


def run(options):
    with (
        private_server(options.pg, Delays.of(options)) as private,
        installed_database(private.server) as dsn,
    ):
        claim_paths.observe(dsn)
        scenario = Crashes(private, dsn, options.seed)
        with production_workers(private.server, options.seed) as production:
            scenario.run(options.times)
            production.outage(private.node.kill, private.node.start)
            production.outage(partial(private.node.stop, "immediate"), private.node.start)
            report = production.finish()
        corruptions = private.node.amcheck(dbname_of(dsn))
        ledger = scenario.ledger
        figures = {
            "crashes": options.times,
            **{f"fault: {kind}": scenario.crashes[kind] for kind in KINDS},
            "jobs committed": len(ledger.committed),
            "jobs acked, including some whose commit got no response": len(ledger.acked),
            "jobs whose commit got no response": len(ledger.in_doubt),
            "jobs rolled back by a client or a crash": len(ledger.rolled_back),
            "ids of rolled-back jobs that a later job received": ledger.reused_ids,
        }
        violations = scenario.violations | {"corruptions found by pg_amcheck": len(corruptions)}
        outcome = Outcome(
            describe(private.server),
            figures,
            violations,
            corruptions[:20],
            leases=claim_paths.leases(dsn),
        )
        return with_production(outcome, report)
