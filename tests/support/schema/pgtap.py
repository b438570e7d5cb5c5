"""Loads pgTAP, runs the files of tests/sql and parses their output."""

import os
import re
import subprocess
from dataclasses import dataclass, field
from glob import glob
from pathlib import Path

from support.postgres.servers import ROOT, psql

FILES = sorted(path for path in ROOT.glob("tests/sql/*/*.sql") if path.parent.name != "support")

FALLBACK = Path(__file__).with_name("pgtap_fallback.sql")

# pgTAP is plain SQL, so a copy installed for one server version also loads into the others.
SHARE_DIRECTORIES = (
    "/usr/share/postgresql*/*",
    "/usr/share/postgresql*",
    "/usr/pgsql-*/share",
    "/usr/local/share/postgresql*",
    "/opt/homebrew/share/postgresql*",
)

PLAN = re.compile(r"1\.\.(\d+)(?:\s+#\s*skip.*)?", re.IGNORECASE)

RESULT = re.compile(r"(not )?ok\b\s*(\d+)?\s*(?:- )?(.*?)(?:#\s*(todo|skip)\b.*)?", re.IGNORECASE)


def script():
    """Return the script that PGQ_TEST_PGTAP names, or an installed pgTAP, or the fallback."""
    if configured := os.environ.get("PGQ_TEST_PGTAP"):
        return Path(configured)
    for pattern in SHARE_DIRECTORIES:
        if found := glob(f"{pattern}/extension/pgtap.sql"):
            return Path(max(found))
    return FALLBACK


def load(conn, path=None):
    """Create the assertion functions in the schema `tap`."""
    with conn.transaction():
        conn.execute("create schema tap; set local search_path = tap")
        conn.execute((path or script()).read_bytes())


def run(path, dsn):
    """Run a test file, fail if it does not pass, and return the number of its assertions."""
    command = [psql(), "-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1"]
    # If the file created the temporary schema, its rollback would discard all plans of the session.
    command += ["-c", "create temp table first (); drop table first", "-f", path, dsn]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)
    tap = parse(done.stdout)
    problems = tap.problems
    if done.returncode:
        problems.append(f"psql exited with status {done.returncode}")
    diagnostics = [line for line in done.stdout.splitlines() if line.startswith("#")]
    assert not problems, "\n".join([path.name, *problems, *diagnostics, done.stderr])
    return tap.passed


@dataclass
class Tap:
    """The plans and results in a TAP stream."""

    plans: list[int] = field(default_factory=list[int])
    passed: int = 0
    failed: list[str] = field(default_factory=list[str])

    @property
    def problems(self):
        """The reasons why the file failed; empty if it passed."""
        run = self.passed + len(self.failed)
        found = list(self.failed)
        if len(self.plans) != 1:
            found.append(f"{len(self.plans)} plans instead of one")
        elif self.plans[0] != run:
            found.append(f"{self.plans[0]} assertions planned, {run} run")
        elif run == 0:
            found.append("no assertion")
        return found


def parse(output):
    """Parse TAP output, ignoring lines that are neither plans nor results."""
    tap = Tap()
    for line in output.splitlines():
        if plan := PLAN.fullmatch(line):
            tap.plans.append(int(plan[1]))
        # Subtests are indented, so only their summary line matches.
        elif result := RESULT.fullmatch(line):
            if result[1] and (result[4] or "").lower() != "todo":
                tap.failed.append(line)
            else:
                tap.passed += 1
    return tap
