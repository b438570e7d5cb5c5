"""The table of the scenarios `upgrade`."""

from __future__ import annotations

from bench.harness import migration
from bench.harness.scenario import Round
from bench.report import tables
from bench.report.results import Result
from bench.scenarios import upgrades

TIMES = {
    migration.DURATION: "Duration (s ↓)",
    migration.BEFORE: "Longest call before (ms ↓)",
    migration.DURING: "Longest call during (ms ↓)",
}
COUNTS = {migration.CALL_COUNT: "Calls", migration.FAULTS: "Faults"}


def table(results: dict[str, Result]) -> str:
    """Return a line for each stored upgrade, with the range of its times and its total counts."""
    names = [each.name for each in upgrades.SCENARIOS if each.name in results]
    body = [_line(results[name]["rounds"]) for name in names]
    return tables.table(["From"], [*TIMES.values(), *COUNTS.values()], body) if body else ""


def _line(rounds: list[Round]) -> str:
    values = {figure: sorted(each[figure] for each in rounds) for figure in rounds[0]}
    times = (values[figure] for figure in TIMES)
    return tables.cells(
        f"{rounds[0][upgrades.RELEASE]:04.0f}",
        *(f"{tables.number(each[0])} to {tables.number(each[-1])}" for each in times),
        *(f"{sum(values[figure]):,.0f}" for figure in COUNTS),
    )
