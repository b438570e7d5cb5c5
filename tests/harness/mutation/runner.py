"""Sends a mutant through the tests, the cheapest first, until one fails."""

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
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

import psycopg

from harness.mutation.coverage import CALLS
from harness.mutation.mutations import DECLARED, plant
from support.pgtap import FILES, parse
from support.schema_lint import RULES
from support.servers import ROOT, psql

sys.path.insert(0, str(ROOT / "tools"))

from build_reference import PAGE, render

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from harness.mutation.mutations import Mutant
    from support.servers import Server

TESTS = ROOT / "tests" / "python"
RACES = [
    *sorted(TESTS.rglob("test_interleavings*.py")),
    *(
        TESTS / f"test_{name}.py"
        for name in ("announced", "concurrency", "marks", "order_races", "timeline")
    ),
]
MOST = 4
"""Files of races for one mutant: those that call its function most."""
HISTORIES = (
    "faults/test_stress.py::test_nothing_is_lost_doubled_or_stranded",
    "faults/test_order.py::test_all_have_their_turn",
)
PROCESSES = 2
PATIENCE = 600
"""Seconds for tests together; a mutant may never end."""


@dataclass
class Habits:
    """How long each test file takes, and how often it calls which function."""

    seconds: dict[str, float] = field(default_factory=dict[str, float])
    calls: dict[str, Counter[str]] = field(default_factory=dict[str, Counter[str]])

    def order(self, function: str, files: Sequence[Path]) -> list[Path]:
        """Those that call it most in a second first; all, if nobody saw it called.

        Functions in SQL are often inlined, and then not counted.
        """

        def worth(file: Path) -> float:
            return self.calls[file.name][function] / self.seconds[file.name]

        called = [file for file in files if self.calls[file.name][function]]
        return sorted(called, key=worth, reverse=True) or sorted(
            files, key=lambda file: self.seconds[file.name]
        )


class Gauntlet:
    """The tests, and a server to run them on."""

    def __init__(self, server: Server, template: str) -> None:
        self.server = server
        self.template = template
        """With the schema as it is, and pgTAP."""
        self._learning = threading.Lock()

    def killer(self, mutant: Mutant, known: str | None = None) -> str | None:
        """A test that fails with it; first of all the one that did the last time."""
        if mutant.kind in DECLARED:
            return self._rule(mutant)
        if known is not None and self._kills(known, mutant):
            return known
        with self._learning:
            habits = self.habits
        races = [file.name for file in habits.order(mutant.function, RACES)[:MOST]]
        return self._file(mutant, habits.order(mutant.function, FILES)) or self.pytest(
            *races, *HISTORIES, mutant=mutant.name
        )

    def guilty(self, killers: Iterable[str]) -> str | None:
        """The first of these tests that fails without a mutant, too."""
        files = [ROOT / killer for killer in killers if killer.endswith(".sql")]
        tests = [killer for killer in killers if ".py" in killer]
        return self._file(None, files) or (self.pytest(*tests) if tests else None)

    @cached_property
    def habits(self) -> Habits:
        """All run once on the schema as it is, to see what they call: minutes."""
        habits = Habits()
        with ThreadPoolExecutor(PROCESSES) as pool:
            for name, seconds, calls in pool.map(self._watch, [*RACES, *FILES]):
                habits.seconds[name] = seconds
                habits.calls[name] = calls
        return habits

    def pytest(self, *tests: str, mutant: str = "", called: Path | None = None) -> str | None:
        """The first of these tests of tests/python that fails."""
        command = [
            sys.executable,
            "-m",
            "pytest",
            "-xqrfE",
            "--tb=no",
            "-p",
            "harness.mutation.coverage",
        ]
        command += ["-p", "no:cacheprovider", f"--mutant={mutant}", *tests]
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
            told, _ = process.communicate(timeout=PATIENCE)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            process.communicate()
            return f"no end of {' '.join(tests)}"
        if process.returncode == 0:
            return None
        if process.returncode < 0:
            # It has crashed: a connection was closed under a call that went on. Which test that was
            # is not told.
            return tests[0]
        found = re.search(r"^(?:FAILED|ERROR) (.+?)(?: - .*)?$", told, re.MULTILINE)
        if found is None:
            raise RuntimeError(told)
        return found[1]

    def _rule(self, mutant: Mutant) -> str | None:
        """What is wrong with the catalog."""
        with (
            self.server.database(self.template, prefix="mutant") as name,
            psycopg.connect(self.server.dsn(name, self.server.owner)) as conn,
        ):
            plant(conn, mutant)
            conn.execute("reset search_path")
            broken = [rule.__name__ for rule in RULES if rule(conn)]
            if not broken and render(conn) != PAGE.read_text():
                broken.append("test_reference_is_fresh")
        return broken[0] if broken else None

    def _kills(self, known: str, mutant: Mutant) -> bool:
        if known.endswith(".sql"):
            return self._file(mutant, [ROOT / known]) is not None
        return ".py" in known and self.pytest(known, mutant=mutant.name) is not None

    def _file(self, mutant: Mutant | None, files: Sequence[Path]) -> str | None:
        """The first of these pgTAP files that fails."""
        database = self.server.database
        with database(self.template, prefix="mutant") as name:
            if mutant is not None:
                with psycopg.connect(self.server.dsn(name, self.server.owner)) as conn:
                    plant(conn, mutant)
            with database(name, prefix="mutant") as shared:
                for file in files:
                    # They roll back, but some count on the ids of a new database.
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

    def _watch(self, file: Path) -> tuple[str, float, Counter[str]]:
        if file.suffix == ".py":
            with tempfile.TemporaryDirectory() as folder:
                called = Path(folder) / "called"
                began = time.monotonic()
                failed = self.pytest(file.name, called=called)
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
