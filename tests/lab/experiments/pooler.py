"""Runs the client and SQL tests through PgBouncer.

PgBouncer runs in transaction mode with two server connections. Two tests that depend on session
state are excluded.
"""

from lab.environment import PytestRun
from lab.records import Outcome
from support.postgres.pgbouncer import NEED_SESSION_STATE, PROGRAM
from support.postgres.servers import ROOT


def run(options):
    if PROGRAM is None:
        raise SystemExit("pgbouncer is not installed")
    arguments = ["-p", "support.postgres.pgbouncer", "tests/python/schema/test_pgtap.py"]
    arguments += sorted(ROOT.glob("tests/python/client/test_*client*.py"))
    arguments += [f"--deselect=tests/python/{name}" for name in NEED_SESSION_STATE]
    arguments += [f"--pg={options.pg}"] if options.pg else []
    tests = PytestRun(*arguments, PGQ_POOL_SIZE="2")
    figures = {"tests": tests.passed + tests.failed, "SQL assertions": tests.assertions}
    return Outcome(tests.server, figures, {"tests failed": tests.failed}, [tests.output])
