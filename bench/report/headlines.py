"""The README's summary of the measurements."""

from __future__ import annotations

import re

from bench.report.layout import CONTESTS, HEADLINES
from bench.report.results import Comparison, Result, comparisons
from bench.report.tables import number, wrap

MACHINE = re.compile(r"with (\d+ CPUs .*?) and \d+ GiB.*?(PostgreSQL [\d.]*\d)")


def summary(results: dict[str, Result]) -> str:
    """Return the machine, a line for each headline, and the work at which others are ahead."""
    rows = comparisons(results)
    shown = [
        (line, row)
        for line, peer in HEADLINES.items()
        for row in line.select(rows)
        if row.peer == peer
    ]
    machines = dict.fromkeys(
        " with ".join(found.groups())
        for _, row in shown
        if (found := MACHINE.search(results[row.scenario.name]["environment"]))
    )
    leads = [
        f"{line.label} ({', '.join(peers)})"
        for line in CONTESTS
        if (peers := [row.peer for row in line.select(rows) if row.peer_is_ahead])
    ]
    paragraphs = [
        wrap(f"Clients and servers share {', or '.join(machines)}:") if machines else "",
        "\n".join(wrap(f"* {line.label}: {_figures(row)}.", "  ") for line, row in shown),
        wrap(f"Others are ahead in: {'; '.join(leads)}.") if leads else "",
    ]
    return "\n\n".join(filter(None, paragraphs))


def _figures(row: Comparison) -> str:
    ours = f"**{number(row.ours)} {row.unit}**"
    if row.within_noise:
        return f"{ours}, with no measurable difference from {row.peer}"
    return f"{ours}, against {number(row.theirs)} for {row.peer}"
