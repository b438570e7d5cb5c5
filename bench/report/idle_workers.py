"""The table of the scenario `fleet`."""

from __future__ import annotations

from bench.report import tables
from bench.report.results import Comparison
from bench.scenarios import fleet


def table(rows: list[Comparison]) -> str:
    """Return a table with a column for each number of workers."""
    cells = {
        row.row.work: f"{tables.number(row.ours)} ({tables.other_value(row)})"
        for row in rows
        if row.scenario in fleet.SCENARIOS
    }
    if not cells:
        return ""
    body = [
        tables.cells(
            load.label, figure, *(cells[fleet.work(load, size, figure)] for size in fleet.SIZES)
        )
        for figure in (fleet.CPU, fleet.WAIT)
        for load in fleet.LOADS
    ]
    sizes = [f"{size} worker{'s' * (size > 1)}" for size in fleet.SIZES]
    return tables.table(["Load", "Per job (ms ↓)"], sizes, body)
