"""The synchronous client works under gevent, whether that patches before or after the imports."""

import os
import subprocess
import sys

import pytest

from support.postgres.servers import ROOT
from support.worker.resources import WAIT_TIMEOUT

pytestmark = pytest.mark.fresh

PROGRAM = ROOT / "tests/support/apps/gevent_app.py"
SCENARIOS = ("wait", "ended_session", "inside_transactions", "more_calls_than_connections")
# These need a psycopg that lets other greenlets run, as it does if gevent has patched first.
WAITING_FOR_THE_SERVER = ("own_connections", "callers_pool", "export", "killed_call", "connect")


@pytest.mark.parametrize(
    ("patched", "scenario"),
    [
        *[("after", scenario) for scenario in SCENARIOS],
        ("before", "own_connections"),
        *[
            pytest.param("before", scenario, marks=pytest.mark.lab)
            for scenario in (*SCENARIOS, *WAITING_FOR_THE_SERVER[1:])
        ],
    ],
)
def test_concurrent_greenlets_finish(database, patched, scenario):
    done = subprocess.run(
        [sys.executable, PROGRAM, patched, scenario],
        env=os.environ | {"PGQ_DSN": database},
        capture_output=True,
        text=True,
        timeout=WAIT_TIMEOUT,
    )

    assert done.returncode == 0, done.stderr
    assert "Traceback" not in done.stderr
