"""Generates docs/reliability.md from the experiments' summaries and records."""

import re

from lab.experiments import EXPERIMENTS
from lab.other_load import describe_load
from lab.promises import PROMISES, TESTS
from lab.records import Record, unexamined
from support.postgres.servers import ROOT

PATH = ROOT / "docs" / "reliability.md"

INTRODUCTION = """\
<!-- Generated from tests/lab by `make lab ARGS=page`. Do not edit. -->
# Reliability tests

These experiments test the numbered [promises](explanation/promises.md) under faults and random
concurrent load. Each section summarizes the last recorded run. Its record lists every check.
**Unless its section says otherwise, a run has found no violation.**
"""

READING_NOTES = """\
A run without violations does not prove that they are impossible. A run fails if a check examined
nothing, but records before release 0011 lack some of the counts that show this. For speed, see
[Performance](performance.md).

`make lab` runs every experiment and regenerates this page. Add `--no-save` to the arguments of one
experiment to leave its record unchanged.
A seed repeats the random choices but not the interleaving, so counts
vary. `--commit-ms` and `--round-trip-ms` simulate a remote server.

Workers with the [production guide's](howto/production.md) command
[also run](../tests/lab/production.py) through the faults of {production}. They must finish every
job, log each interrupted attempt, and not repeat a job whose lease outlasts an outage.
"""


def write():
    PATH.write_text(render())


def render():
    records = [record for name in EXPERIMENTS if (record := Record.load(name))]
    production = [f"`{r.experiment}`" for r in records if "production workers: jobs" in r.figures]
    notes = READING_NOTES.format(production=", ".join(production))
    parts = [INTRODUCTION, evidence(records), notes, *map(section, records)]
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


def section(record: Record) -> str:
    name, experiment = record.experiment, EXPERIMENTS[record.experiment]
    figures = record.figures
    if hasattr(experiment, "derived_figures"):
        figures = figures | experiment.derived_figures(figures)

    def figure(placeholder: re.Match[str]) -> str:
        value = figures[placeholder[1]]
        return value if isinstance(value, str) else f"{value:,}"

    lines = [
        f"## {name.capitalize()}\n",
        experiment.__doc__.splitlines()[0],
        re.sub(r"\{([^}]+)\}", figure, " ".join(experiment.SUMMARY.split())),
        result(record),
        "" if record.other_load is None else describe_load(record.other_load),
        record.note,
        # The packager's version and the settings of the server remain in the record.
        f"\nRelease {record.release}, {re.split(r' [(-]|, fsync', record.server)[0]}:",
        f"`{record.command}`",
        f"([method](../tests/lab/experiments/{name}.py),",
        f"[record](../tests/lab/results/{name}.json)).",
    ]
    if PATH.with_name(f"{name}.png").exists():
        lines.append(f"\n![The run's measurements over time]({name}.png)")
    return "\n".join(filter(None, lines)) + "\n"


def result(record: Record) -> str:
    """Names a record's faults by the current rules, which may be stricter than those of its run."""
    experiment = EXPERIMENTS[record.experiment]
    problems = [f"{label}: {count}" for label, count in record.violations.items() if count]
    problems += [
        f'a check examined nothing ("{label}" is 0)'
        for label in unexamined(record.figures, getattr(experiment, "MAY_BE_ZERO", ()))
    ]
    if hasattr(experiment, "exceeded_limits"):
        problems += experiment.exceeded_limits(record.figures)
    if problems:
        return f"**This run does not pass:** {'; '.join(problems)}. The other checks passed."
    return ""
