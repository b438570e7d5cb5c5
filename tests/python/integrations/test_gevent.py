"""Under gevent, the synchronous client lets other greenlets run while it waits."""

import os
import subprocess
import sys

import pytest

from support.postgres.servers import ROOT
from support.worker.resources import WAIT_TIMEOUT

PROGRAM = ROOT / "tests/support/apps/gevent_app.py"
SCENARIOS = (
    "own_connections",
    "callers_pool",
    "export",
    "killed_call",
    "connect",
    "wait",
    "ended_session",
)


@pytest.mark.parametrize("scenario", SCENARIOS)
# If gevent patches before the imports, psycopg itself lets the other greenlets run.
@pytest.mark.parametrize("patched", ["after", pytest.param("before", marks=pytest.mark.slow)])
def test_a_call_blocks_no_other_greenlet(database, patched, scenario):
    done = subprocess.run(
        [sys.executable, PROGRAM, patched, scenario],
        env=os.environ | {"PGQ_DSN": database},
        capture_output=True,
        text=True,
        timeout=WAIT_TIMEOUT,
    )

    assert done.returncode == 0, done.stderr
    assert "Traceback" not in done.stderr
