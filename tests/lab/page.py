"""Generates docs/reliability.md from the experiments' methods and records."""

import textwrap

from harness.claim_paths import PATHS
from lab.experiments import EXPERIMENTS
from lab.promises import PROMISES, TESTS
from lab.records import Record
from support.postgres.servers import ROOT

PATH = ROOT / "docs" / "reliability.md"

INTRODUCTION = """\
<!-- Generated from tests/lab by `make lab ARGS=page`. Do not edit. -->
# Reliability tests

These experiments test the numbered [promises](explanation/promises.md) under faults and random
concurrent load. Each section names the schema release and the commit on which its figures were
measured.
"""

READING_NOTES = """\
`make lab` runs the slow tests and every experiment, and regenerates this page. Each section gives
the command for one experiment; add `--no-save` to keep the recorded figures. A seed repeats the
random choices but not the interleaving, so counts vary between runs. A `+` after a commit means
that the working tree had uncommitted changes. Every experiment except `pickup` ran beside other
tests on the same machine, so its durations and rates are not benchmarks.

Rows in **bold** count violations and must be 0. A clean run does not prove that violations are
impossible. After n trials without one, the 95% upper confidence bound on their rate is 3/n,
assuming independent trials.

An experiment that lists [claim paths](internals/testing.md#claim-paths) fails unless a claim leases
a job on each. The records in `tests/lab/results` have the number of leases on each path, and each
experiment's other counters.
"""


def write():
    PATH.write_text(render())


def render():
    records = [record for name in EXPERIMENTS if (record := Record.load(name))]
    parts = [INTRODUCTION, evidence(records), READING_NOTES, *map(section, records)]
    return "\n".join(parts)


def evidence(records):
    """Returns the table of promises, with the recorded experiments that test each."""
    tested = {r.experiment: getattr(EXPERIMENTS[r.experiment], "PROMISES", ()) for r in records}
    lines = ["| Promise | Evidence |", "|---|---|"]
    for number, promise in PROMISES.items():
        links = [f"[{name}](#{name})" for name, numbers in tested.items() if number in numbers]
        if path := TESTS.get(number):
            links.append(f"[tests in CI](../{path})")
        lines.append(f"| {number}. {promise} | {', '.join(links) or 'none'} |")
    others = ", ".join(f"[{name}](#{name})" for name, numbers in tested.items() if not numbers)
    return "\n".join([*lines, "", f"The other experiments are {others}."]) + "\n"


def required_paths(experiment):
    if not (paths := getattr(experiment, "CLAIM_PATHS", ())):
        return ""
    names = "all" if set(paths) == set(PATHS) else ", ".join(paths)
    return f"\n{textwrap.fill(f'Required claim paths: {names}.', 100)}\n"


def section(record):
    experiment = EXPERIMENTS[record.experiment]
    method = experiment.__doc__ + required_paths(experiment)
    lines = [f"## {record.experiment.capitalize()}", "", method, "| Measure | Value |", "|---|---|"]
    counters = ("leases by claim path: ", *getattr(experiment, "COUNTERS", ()))
    for label, value in record.figures.items():
        if label.startswith(counters):
            continue
        lines.append(f"| {label} | {value if isinstance(value, str) else format(value, ',')} |")
    lines += [f"| **{label}** | **{count}** |" for label, count in record.violations.items()]
    if trials := record.figures.get(getattr(experiment, "TRIALS", None)):
        label = f"upper bound on violations per trial (n = {experiment.TRIALS})"
        lines.append(f"| {label} | {3 / trials:.2g} |")
    lines += [
        "",
        f"`{record.command}` took {record.seconds} s on {record.server}",
        f"(release {record.release}, commit {record.commit}). {record.note}".rstrip(),
    ]
    return "\n".join(lines) + "\n"
