"""Runs tests against a mutant, cheapest first, until one fails."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

import psycopg
import pytest

from harness.mutation.coverage import CALLS
from harness.mutation.mutations import DECLARED, install_mutant
from support.postgres.servers import ROOT, psql
from support.schema.pgtap import FILES, parse
from support.schema.schema_lint import RULES

sys.path.insert(0, str(ROOT / "tools"))

from build_reference import render, stored

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from harness.mutation.mutations import Mutant
    from support.postgres.servers import Server

TESTS = ROOT / "tests" / "python"
# test_injection.py checks the test tools, so its failure would say nothing about a mutant.
RACES = sorted(
    {*TESTS.glob("races/test_*.py"), *TESTS.rglob("test_interleavings*.py")}
    - {TESTS / "races/test_injection.py"}
)
LOAD_TESTS = (
    "faults/test_stress.py::test_nothing_is_lost_doubled_or_stranded",
    "faults/test_order.py::test_order_and_limits_hold",
)
PROCESSES = 2
TIMEOUT = 600
"""Seconds allowed for one pytest run, because a mutant may loop forever."""


@dataclass
class Profile:
    """The duration of each test file and its number of calls to each function."""

    seconds: dict[str, float] = field(default_factory=dict[str, float])
    calls: dict[str, Counter[str]] = field(default_factory=dict[str, Counter[str]])

    def order(self, function: str, files: Sequence[Path]) -> list[Path]:
        """Returns the files that call a function, ordered by calls per second.

        Calls of inlined SQL functions are not counted. If no file has a call, returns all files,
        fastest first.
        """

        def calls_per_second(file: Path) -> float:
            return self.calls[file.name][function] / self.seconds[file.name]

        called = [file for file in files if self.calls[file.name][function]]
        return sorted(called, key=calls_per_second, reverse=True) or sorted(
            files, key=lambda file: self.seconds[file.name]
        )


class MutantRunner:
    """Runs the tests against mutants on one server."""

    def __init__(self, server: Server, template: str) -> None:
        self.server = server
        self.template = template
        """A database with the unchanged schema and pgTAP."""
        self._profile_lock = threading.Lock()
        self._catalog_is_clean = False

    def killer(self, mutant: Mutant, known: str | None = None) -> str | None:
        """Returns a test that fails with the mutant, or None. Tries `known` first."""
        if mutant.kind in DECLARED:
            return self._failing_catalog_check(mutant)
        if known is not None and (found := self._recorded_killer(known, mutant)):
            return found
        with self._profile_lock:
            profile = self.profile
        if found := self._failing_file(mutant, profile.order(mutant.function, FILES)):
            return found
        # In one run, these tests could exceed TIMEOUT, which would count as a detection.
        for test in (*profile.order(mutant.function, RACES), *LOAD_TESTS):
            if found := self.pytest(str(test), mutant=mutant.name):
                return found
        return None

    def failing_without_mutant(self, killers: Collection[str]) -> str | None:
        """Returns the first of these tests that also fails without a mutant."""
        files = [ROOT / killer for killer in killers if killer.endswith(".sql")]
        if failed := self._failing_file(None, files):
            return failed
        # Each file has its own run, because all together could exceed TIMEOUT on a slow machine.
        tests_by_file = defaultdict[str, list[str]](list)
        for killer in killers:
            if ".py" in killer:
                tests_by_file[killer.partition("::")[0]].append(killer)
        with ThreadPoolExecutor(PROCESSES) as pool:
            failures = pool.map(lambda tests: self.pytest(*tests), tests_by_file.values())
            return next(filter(None, failures), None)

    @cached_property
    def profile(self) -> Profile:
        """Profiles every test file on the unchanged schema, which takes minutes."""
        profile = Profile()
        with ThreadPoolExecutor(PROCESSES) as pool:
            for name, seconds, calls in pool.map(self._profile_file, [*RACES, *FILES]):
                profile.seconds[name] = seconds
                profile.calls[name] = calls
        return profile

    def pytest(self, *tests: str, mutant: str = "", called: Path | None = None) -> str | None:
        """Returns the first test that fails. Paths are relative to tests/python."""
        command = [sys.executable, "-m", "pytest", "-xqrfE", "-m", ""]
        command += ["--tb=no" if mutant else "--tb=short", "--show-capture=no"]
        command += ["-p", "harness.mutation.coverage", "-p", "no:cacheprovider"]
        command += [f"--mutant={mutant}", *tests]
        environ = os.environ | {
            "PGQ_DSN": self.server.dsn(),
            "PYTHONPATH": str(TESTS.parent),
            "PYTHONWARNINGS": "ignore",
        }
        if called is not None:
            environ["PGQ_CALLED"] = str(called)
        process = subprocess.Popen(
            command,
            cwd=TESTS,
            env=environ,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        )
        try:
            output, _ = process.communicate(timeout=TIMEOUT)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            process.communicate()
            return f"timeout in {' '.join(tests)}"
        if process.returncode == 0:
            return None
        if process.returncode == pytest.ExitCode.USAGE_ERROR:
            raise LookupError(output)
        if not mutant:
            # This failure is unexpected, and may not happen again.
            print(output, flush=True)
        if process.returncode < 0:
            # pytest can crash when a connection is closed during a blocked call. It does not
            # report which test was running.
            return tests[0]
        found = re.search(r"^(?:FAILED|ERROR) (.+?)(?: - .*)?$", output, re.MULTILINE)
        if found is None:
            raise RuntimeError(output)
        return found[1]

    def _failing_catalog_check(self, mutant: Mutant) -> str | None:
        """Returns the first catalog check that fails with the mutant."""
        with (
            self.server.database(self.template, prefix="mutant") as name,
            psycopg.connect(self.server.dsn(name, self.server.owner)) as conn,
        ):
            if not self._catalog_is_clean:
                assert _catalog_failure(conn) is None, "a catalog check fails without the mutant"
                self._catalog_is_clean = True
            install_mutant(conn, mutant)
            conn.execute("reset search_path")
            return _catalog_failure(conn)

    def _recorded_killer(self, known: str, mutant: Mutant) -> str | None:
        """Returns the recorded test if it fails with the mutant, or else another of its file."""
        if known.endswith(".sql"):
            file = ROOT / known
            return self._failing_file(mutant, [file]) if file.exists() else None
        if ".py" in known:
            # A new case of a test can change the ids of the others.
            for tests in dict.fromkeys([known, known.partition("::")[0]]):
                with suppress(LookupError):
                    if found := self.pytest(tests, mutant=mutant.name):
                        return found
        return None

    def _failing_file(self, mutant: Mutant | None, files: Sequence[Path]) -> str | None:
        """Returns the first of these pgTAP files that fails."""
        database = self.server.database
        with database(self.template, prefix="mutant") as name:
            if mutant is not None:
                with psycopg.connect(self.server.dsn(name, self.server.owner)) as conn:
                    install_mutant(conn, mutant)
            with database(name, prefix="mutant") as shared:
                for file in files:
                    # Each file rolls back, but some expect the ids of a new database.
                    if not self._passes(file, shared):
                        with database(name, prefix="mutant") as fresh:
                            if not self._passes(file, fresh):
                                return str(file.relative_to(ROOT))
        return None

    def _passes(self, file: Path, name: str) -> bool:
        program = psql()
        assert program is not None
        settings = "-c track_functions=all -c statement_timeout=15s"
        done = subprocess.run(
            [program, "-XqAt", "-v", "ON_ERROR_STOP=1", "-f", str(file), self.server.dsn(name)],
            capture_output=True,
            text=True,
            check=False,
            env=os.environ | {"PGOPTIONS": settings},
        )
        return done.returncode == 0 and not parse(done.stdout).problems

    def _profile_file(self, file: Path) -> tuple[str, float, Counter[str]]:
        if file.suffix == ".py":
            with tempfile.TemporaryDirectory() as folder:
                called = Path(folder) / "called"
                began = time.monotonic()
                failed = self.pytest(str(file), called=called)
                seconds = time.monotonic() - began
                calls = Counter[str](json.loads(called.read_text()))
        else:
            with self.server.database(self.template, prefix="mutant") as name:
                began = time.monotonic()
                failed = None if self._passes(file, name) else file.name
                seconds = time.monotonic() - began
                with self.server.admin(name) as admin:
                    rows = admin.execute(CALLS).fetchall()
                calls = Counter({str(function): int(str(count)) for function, count in rows})
        if failed:
            raise RuntimeError(f"fails without a mutant: {failed}")
        return file.name, seconds, calls


def _catalog_failure(conn):
    for rule in RULES:
        if rule(conn):
            return rule.__name__
    return None if render(conn) == stored() else "test_reference_is_fresh"
