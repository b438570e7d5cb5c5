"""Write docs/reliability.md from the records of the last runs, and from nothing else."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from lab.experiment import ROOT, Record
from lab.experiments import EXPERIMENTS

if TYPE_CHECKING:
    from lab.experiment import Experiment

PAGE = ROOT / "docs" / "reliability.md"
PROMISES = ROOT / "docs" / "explanation" / "promises.md"

HEAD = """\
# Reliability

What the [promises](explanation/promises.md) were put to, and what came of it. `make lab` runs all
of this and writes this page; each part names the command that plays it again.

That nothing went wrong in n trials does not prove that nothing can. If one trial in n / 3 went
wrong, n trials without a fault would be a matter of luck, of 5 %: that is the bound in the tables.
"""


def write() -> None:
    """Write the page."""
    runs = [(one, Record.load(one.name)) for one in EXPERIMENTS.values()]
    done = [(one, record) for one, record in runs if record is not None]
    parts = [HEAD, summary(done), *(section(one, record) for one, record in done)]
    PAGE.write_text("\n".join(parts))


def summary(done: list[tuple[Experiment, Record]]) -> str:
    """By promise, what tried it."""
    lines = ["| promise | put to the test by |", "|---|---|"]
    for number, text in promises().items():
        names = [f"[{one.name}](#{one.name})" for one, _ in done if number in one.promises]
        lines.append(f"| {number}. {text} | {', '.join(names) or 'the tests of each function'} |")
    return "\n".join(lines) + "\n"


def promises() -> dict[int, str]:
    """The first sentence of each."""
    sentence = re.compile(r"^(\d+)\. (.+?)(?:[.:;](?=\s)|$)", re.MULTILINE | re.DOTALL)
    found = sentence.findall(PROMISES.read_text())
    return {int(number): " ".join(text.split()) for number, text in found}


def section(experiment: Experiment, record: Record) -> str:
    """What one experiment does, and its figures."""
    lines = [f"## {experiment.name}", "", experiment.about, "", "| what | how many |", "|---|---|"]
    lines += [f"| {name} | {told(value)} |" for name, value in record.figures.items()]
    lines += [f"| **{name}** | **{told(value)}** |" for name, value in record.wrong.items()]
    trials = record.figures[experiment.trials] if experiment.trials else None
    if isinstance(trials, int) and not any(record.wrong.values()):
        lines.append(f"| bound for each that is 0, of {experiment.trials} | {3 / trials:.2g} |")
    lines += [
        "",
        f"{record.server}, {record.date}, commit {record.commit}, {record.seconds} s:",
        f"`{record.command}`",
        "",
    ]
    return "\n".join(lines)


def told(value: float | str) -> str:
    """A figure as one reads it."""
    return value if isinstance(value, str) else f"{value:,}"
