"""Checks the models in tests/model with spin, unchanged and with each fault that they define."""

from __future__ import annotations

import re
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path
from shutil import which
from tempfile import TemporaryDirectory

from support.postgres.servers import ROOT

MODELS = sorted((ROOT / "tests/model").glob("*.pml"))
PROGRAMS = ("spin", "cc")
TERMINATING = {"lease"}
"""Models in which every execution must terminate, so spin also searches for cycles."""
MEMORY_LIMIT_MB = 900


@dataclass(frozen=True)
class Case:
    """A model and, optionally, a fault that removes one safeguard."""

    model: Path
    fault: str | None = None

    def __str__(self) -> str:
        return f"{self.model.stem}-{self.fault or 'true'}"


@dataclass(frozen=True)
class Outcome:
    """The result of a search. A search that finds no violation was exhaustive."""

    states: int
    seconds: float
    violation: str | None


def faults(model: Path) -> list[str]:
    """Returns the model's faults, which are the macros that its preprocessor conditions test."""
    macros = re.findall(r"^#(?:ifn?def |elif defined\()(\w+)", model.read_text(), re.MULTILINE)
    return list(dict.fromkeys(macros))


def cases() -> list[Case]:
    return [Case(model, fault) for model in MODELS for fault in (None, *faults(model))]


def missing() -> list[str]:
    return [program for program in PROGRAMS if which(program) is None]


def search(case: Case) -> Outcome:
    """Searches until the first violation or through all states. Raises if the search is cut off."""
    terminates = case.model.stem in TERMINATING
    defines = [f"-D{case.fault}"] if case.fault else []
    kind = "-DNP" if terminates else "-DSAFETY"
    with TemporaryDirectory() as folder:

        def run(*command: str) -> str:
            done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
            assert done.returncode == 0, f"{' '.join(command)}\n{done.stdout}{done.stderr}"
            return done.stdout

        run("spin", "-a", *defines, str(case.model))
        run("cc", "-O1", "-w", kind, f"-DMEMLIM={MEMORY_LIMIT_MB}", "-o", "pan", "pan.c")
        began = time.monotonic()
        output = run("./pan", "-m1000000", *(["-l"] if terminates else []))
        seconds = time.monotonic() - began
    states = re.search(r"(\S+) states, stored", output)
    violation = re.search(r"^pan:1: (.*) \(at depth", output, re.MULTILINE)
    exhaustive = "Full statespace search" in output and "errors: 0" in output
    truncated = re.search(r"search depth too small|not completed|out of memory", output)
    assert states, output
    assert violation or (exhaustive and not truncated), output
    return Outcome(int(float(states[1])), seconds, violation[1] if violation else None)
