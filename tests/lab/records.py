"""The outcome of an experiment and its record in tests/lab/results."""

import json
import subprocess
import time
from collections import Counter
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from bench.harness.delays import Delays
from support.postgres.servers import ROOT

Figures = dict[str, int | float | str]

RESULTS = Path(__file__).parent / "results"
WRITTEN_BY_THE_LAB = (
    "tests/lab/results",
    "tests/lab/killers.json",
    "docs/reliability.md",
    "docs/*.png",
)


def tested_commit():
    """Returns HEAD, with a + if a tracked file has changed that the lab itself does not write."""

    def git(*arguments):
        done = subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True)
        return done.stdout.strip()

    excluded = [f":(exclude){path}" for path in WRITTEN_BY_THE_LAB]
    changed = git("status", "--porcelain", "--untracked-files=no", "--", *excluded)
    return (git("rev-parse", "--short", "HEAD") or "unknown") + ("+" if changed else "")


def unexamined(figures: Figures, may_be_zero: tuple[str, ...] = ()) -> list[str]:
    """Returns the labels of the counts that are 0, unless they begin with one of `may_be_zero`."""
    return [
        label
        for label, value in figures.items()
        if isinstance(value, int) and value == 0 and not label.startswith(may_be_zero)
    ]


@dataclass(frozen=True)
class Outcome:
    server: str
    figures: Figures
    """Includes a count of each fault, and of what each check examined. A count of 0 fails."""
    violations: dict[str, int]
    """Counts that must be 0."""
    details: list[str] = field(default_factory=list)
    """Diagnostics to print if there is a violation."""
    plot: Any = None
    """A matplotlib figure for the page."""
    leases: Counter[str] = field(default_factory=Counter)
    """The number of leases on each claim path."""


@dataclass(frozen=True)
class Record:
    """The last passing run of an experiment."""

    experiment: str
    release: str
    date: str
    commit: str
    seed: int
    command: str
    seconds: int
    server: str
    figures: Figures
    violations: dict[str, int]
    note: str = ""
    """A remark on this run, such as a difference from the current method."""
    other_load: float | None = None
    """The mean number of cores that other processes used, if the run measured it."""

    @classmethod
    def of(cls, options, recorded_options, outcome, started, other_load):
        arguments = f"{options.name} --seed {options.seed}"
        arguments += f" --minutes {options.minutes:g}" if options.minutes is not None else ""
        for name in (*recorded_options, "pg"):
            if value := getattr(options, name):
                arguments += f" --{name} {value}"
        server = outcome.server
        if delays := Delays.of(options):
            arguments += f" --commit-ms {delays.commit_ms:g}"
            arguments += f" --round-trip-ms {delays.round_trip_ms:g}"
            server += f", with {delays}"
        return cls(
            experiment=options.name,
            release=max(ROOT.glob("migrations/releases/[0-9]*")).name,
            date=time.strftime("%Y-%m-%d", time.gmtime(started)),
            commit=tested_commit(),
            seed=options.seed,
            command=f"make lab ARGS='{arguments}'",
            seconds=round(time.time() - started),
            server=server,
            figures=outcome.figures,
            violations=outcome.violations,
            note=options.note,
            other_load=other_load,
        )

    @classmethod
    def load(cls, experiment):
        """Returns the experiment's record, or None if it has none."""
        path = RESULTS / f"{experiment}.json"
        return cls(**json.loads(path.read_text())) if path.exists() else None

    def save(self):
        (RESULTS / f"{self.experiment}.json").write_text(json.dumps(asdict(self), indent=1) + "\n")
