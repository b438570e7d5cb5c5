"""The tests of the client and of the SQL functions, through pgbouncer with two connections."""

from __future__ import annotations

import os
import re
import subprocess
import sys

from lab.experiment import ROOT, Experiment, Options, Outcome
from support.pgbouncer import PROGRAM, SESSIONS_OWN

TESTS = ROOT / "tests" / "python"


def run(options: Options) -> Outcome:
    if PROGRAM is None:
        raise SystemExit("pgbouncer is not installed")
    files = [*sorted(TESTS.rglob("test_client*.py")), TESTS / "client/test_async_client.py"]
    command = [
        sys.executable,
        "-m",
        "pytest",
        "-q",
        "-p",
        "support.pgbouncer",
        "-p",
        "no:cacheprovider",
    ]
    command += [f"--deselect=tests/python/{name}" for name in SESSIONS_OWN]
    command += [f"--pg={options.pg}"] if options.pg else []
    command += map(str, (*files, TESTS / "schema/test_pgtap.py"))
    env = os.environ | {"PYTHONPATH": str(TESTS.parent), "PGQ_POOL_SIZE": "2"}
    done = subprocess.run(command, cwd=ROOT, env=env, capture_output=True, text=True, check=False)
    counts = {
        what: int(count) for count, what in re.findall(r"(\d+) (passed|failed|error)", done.stdout)
    }
    label = re.search(r"tested on (.*?) on ", done.stdout)
    assertions = re.search(r"pgTAP: (\d+) assertions", done.stdout)
    return Outcome(
        server=f"{label[1] if label else 'unknown'}, fsync off",
        figures={
            "tests": sum(counts.values()),
            "assertions in SQL": int(assertions[1]) if assertions else 0,
        },
        wrong={"tests failed": counts.get("failed", 0) + counts.get("error", 0)},
        told=[done.stdout, done.stderr],
    )


POOLER = Experiment(
    name="pooler",
    about=(
        "The tests of the client and of the SQL functions go through pgbouncer in transaction "
        "mode, with two connections to the server. Left out are two tests about what a session "
        "keeps."
    ),
    trials=None,
    promises=(),
    run=run,
)
