"""The table of the scenarios `distance`."""

from __future__ import annotations

from statistics import median

from bench.harness.scenario import Round
from bench.report import tables
from bench.report.layout import COMMAND_PEERS
from bench.report.results import Result
from bench.scenarios import distance

COMMAND = f"`make bench ARGS='--only {distance.GROUP} --repeat 1'`"
LIBRARIES = [distance.OURS.name, *COMMAND_PEERS]


def section(results: dict[str, Result]) -> str:
    """Return the table of the stored cases, and the command that measures them."""
    body = [
        _line(case, results[case.name]["rounds"]) for case in distance.CASES if case.name in results
    ]
    table = tables.table(["Work"], [*LIBRARIES, distance.IDEAL], body)
    return f"{table if body else 'No results are stored.'}\n\nCommand: {COMMAND}"


def library_cells(case: distance.Case, rounds: list[Round]) -> list[str]:
    """Return a case's label, and the value of each library."""
    label = f"{case.label} ({'ms ↓' if case.is_wait else '%'})"
    return [label, *(_best(case, rounds, library) for library in LIBRARIES)]


def _line(case: distance.Case, rounds: list[Round]) -> str:
    loop = _best(case, rounds, distance.HAND_WRITTEN.name)
    ideal = f"{loop} (loop)" if loop else _best(case, rounds, distance.IDEAL)
    return tables.cells(*library_cells(case, rounds), ideal)


def _best(case: distance.Case, rounds: list[Round], library: str) -> str:
    variants = [name for name in rounds[0] if name.partition(",")[0] == library]
    values = [median(each[name] for each in rounds) for name in variants]
    return f"{min(values) if case.is_wait else max(values):,.0f}" if values else ""
