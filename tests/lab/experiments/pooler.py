"""Runs workers, and the client and SQL tests, through PgBouncer in transaction mode.

The production workers share 20 server connections, and listen on direct ones. The experiment kills
and restarts PgBouncer ten times. Three long outages follow: PgBouncer is down, it is paused, and
the server behind it is down.

The tests have two server connections. Two tests that depend on session state are excluded.
"""

import random
import time
from functools import partial

from harness.load.production import ProductionWorkers
from lab.environment import PytestRun, installed_database, private_server
from lab.production import with_production
from lab.records import Outcome
from support.fixtures import dbname_of
from support.postgres.pgbouncer import NEED_SESSION_STATE, PROGRAM, Pgbouncer
from support.postgres.servers import ROOT

SUMMARY = """
{production workers: jobs} jobs ran while PgBouncer was killed and paused; the workers listened on
direct connections. The {tests} tests exclude those that depend on session state.
"""
RESTARTS = 10


def run(options):
    if PROGRAM is None:
        raise SystemExit("pgbouncer is not installed")
    report = run_workers(options)
    return with_production(run_tests(options), report)


def run_workers(options):
    rng = random.Random(options.seed)
    with (
        private_server(options.pg) as private,
        installed_database(private.server) as dsn,
        Pgbouncer(private.server, size=20) as bouncer,
        ProductionWorkers(
            dsn, options.seed, through=bouncer.dsn(dbname_of(dsn)), options=["--listener-dsn", dsn]
        ) as production,
    ):
        for _ in range(RESTARTS):
            bouncer.kill()
            bouncer.start()
            time.sleep(rng.uniform(1, 4))
        production.outage(bouncer.kill, bouncer.start)
        production.outage(partial(bouncer.console, "pause"), partial(bouncer.console, "resume"))
        production.outage(partial(private.node.stop, "fast"), private.node.start)
        return production.finish()


def run_tests(options):
    arguments = ["-p", "support.postgres.pgbouncer", "tests/python/schema/test_pgtap.py"]
    arguments += sorted(ROOT.glob("tests/python/client/test_*client*.py"))
    arguments += [f"--deselect=tests/python/{name}" for name in NEED_SESSION_STATE]
    arguments += [f"--pg={options.pg}"] if options.pg else []
    tests = PytestRun(*arguments, PGQ_POOL_SIZE="2")
    figures = {"tests": tests.passed + tests.failed, "SQL assertions": tests.assertions}
    return Outcome(tests.server, figures, {"tests failed": tests.failed}, [tests.output])
