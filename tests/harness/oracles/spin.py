"""Runs the models of tests/model with spin: each as it is, and with each fault that it names."""

from __future__ import annotations

import re
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path
from shutil import which
from tempfile import TemporaryDirectory

from support.servers import ROOT

MODELS = sorted((ROOT / "tests/model").glob("*.pml"))
NEEDED = ("spin", "cc")
ENDS = {"lease"}
"""Models of which every run must come to an end: spin looks for cycles, too."""
MEGABYTES = 900


@dataclass(frozen=True)
class Case:
    """A model, and a safeguard that is left out; none: the engine as it is."""

    model: Path
    fault: str | None = None

    def __str__(self) -> str:
        return f"{self.model.stem}-{self.fault or 'true'}"


@dataclass(frozen=True)
class Outcome:
    """What a search found: no violation means that there is none, for the search is exhaustive."""

    states: int
    seconds: float
    violation: str | None


def faults(model: Path) -> list[str]:
    """The faults that can be planted in a model: the names that its preprocessor asks for."""
    asked = re.findall(r"^#(?:ifn?def |elif defined\()(\w+)", model.read_text(), re.MULTILINE)
    return list(dict.fromkeys(asked))


def cases() -> list[Case]:
    return [Case(model, fault) for model in MODELS for fault in (None, *faults(model))]


def missing() -> list[str]:
    return [program for program in NEEDED if which(program) is None]


def search(case: Case) -> Outcome:
    """Goes through all states, or to the first violation; raises if it could not."""
    ends = case.model.stem in ENDS
    planted = [f"-D{case.fault}"] if case.fault else []
    kind = "-DNP" if ends else "-DSAFETY"
    with TemporaryDirectory() as folder:

        def run(*command: str) -> str:
            done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
            assert done.returncode == 0, f"{' '.join(command)}\n{done.stdout}{done.stderr}"
            return done.stdout

        run("spin", "-a", *planted, str(case.model))
        run("cc", "-O1", "-w", kind, f"-DMEMLIM={MEGABYTES}", "-o", "pan", "pan.c")
        began = time.monotonic()
        said = run("./pan", "-m100000", *(["-l"] if ends else []))
        seconds = time.monotonic() - began
    states = re.search(r"(\S+) states, stored", said)
    violation = re.search(r"^pan:1: (.*) \(at depth", said, re.MULTILINE)
    whole = "Full statespace search" in said and "errors: 0" in said
    cut_short = re.search(r"search depth too small|not completed|out of memory", said)
    assert states, said
    assert violation or (whole and not cut_short), said
    return Outcome(int(float(states[1])), seconds, violation[1] if violation else None)
