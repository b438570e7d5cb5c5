"""The README's summary of the measurements."""

from __future__ import annotations

import re

from bench.report.layout import CONTESTS, HEADLINES, Line
from bench.report.results import Comparison, Result, comparisons
from bench.report.tables import number, wrap

MACHINE = re.compile(r"with (\d+ CPUs .*?) and \d+ GiB.*?(PostgreSQL [\d.]*\d)")


def summary(results: dict[str, Result]) -> str:
    """Return the machine, a line for each headline, and the work at which others are ahead."""
    rows = comparisons(results)
    shown = {
        line: found
        for line, peers in HEADLINES.items()
        if (found := [row for peer in peers for row in line.select(rows) if row.peer == peer])
    }
    machines = dict.fromkeys(
        " with ".join(machine.groups())
        for line in shown
        if (machine := MACHINE.search(results[line.scenario]["environment"]))
    )
    paragraphs = [
        wrap(f"Clients and servers share {', or '.join(machines)}:") if machines else "",
        "\n".join(wrap(f"* {line.label}: {_figures(each)}.", "  ") for line, each in shown.items()),
        wrap(" ".join(filter(None, (_who_is_ahead(lines, rows) for lines in CONTESTS)))),
    ]
    return "\n\n".join(filter(None, paragraphs))


def _figures(rows: list[Comparison]) -> str:
    text = f"**{number(rows[0].ours)} {rows[0].unit}**"
    if equals := [row.peer for row in rows if row.within_noise]:
        text += f" (no measurable difference from {_listed(equals)})"
    if others := [f"{number(row.theirs)} for {row.peer}" for row in rows if not row.within_noise]:
        text += f", against {_listed(others)}"
    return text


def _who_is_ahead(lines: list[Line], rows: list[Comparison]) -> str:
    """Return a sentence with a clause for each line in which another library is ahead."""
    clauses = []
    for line in lines:
        ahead = (row.peer.removeprefix("synced ") for row in line.select(rows) if row.peer_is_ahead)
        if libraries := list(dict.fromkeys(ahead)):
            clauses.append(f"{line.label} with {_listed(libraries)}")
    text = ", and ".join(clauses)
    return f"{text[0].upper()}{text[1:]}." if text else ""


def _listed(items: list[str]) -> str:
    *first, last = items
    return f"{', '.join(first)} and {last}" if first else last
