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


def _line(case: distance.Case, rounds: list[Round]) -> str:
    def best(library: str) -> str:
        variants = [name for name in rounds[0] if name.partition(",")[0] == library]
        values = [median(each[name] for each in rounds) for name in variants]
        return f"{min(values) if case.is_wait else max(values):,.0f}" if values else ""

    loop = best(distance.HAND_WRITTEN.name)
    return tables.cells(
        f"{case.label} ({'ms ↓' if case.is_wait else '%'})",
        *map(best, LIBRARIES),
        f"{loop} (loop)" if loop else best(distance.IDEAL),
    )
