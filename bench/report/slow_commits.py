"""The tables of the scenarios `commits`, one for each commit time."""

from __future__ import annotations

from statistics import median

from bench.harness.scenario import Round
from bench.harness.task_queues import DEFAULT
from bench.report import tables
from bench.report.results import Result, comparisons
from bench.scenarios import commits

COLUMNS = [
    "Commits/s",
    "Ratio",
    f"Median at {commits.OFFERED_RATE}/s (ms ↓)",
    f"p99 at {commits.OFFERED_RATE}/s (ms ↓)",
]


def table(results: dict[str, Result]) -> str:
    """Return the tables of the stored set-ups."""
    parts = []
    for commit_ms in commits.COMMIT_MS:
        setups = {setup.scenario_name(commit_ms): setup for setup in commits.SETUPS}
        body = [
            _line(setup, name, results[name])
            for name, setup in setups.items()
            # The rounds of a library that was skipped are empty.
            if name in results and all(results[name]["rounds"])
        ]
        if body:
            parts.append(tables.table([f"Commits of {commit_ms} ms"], COLUMNS, body))
    return "\n\n".join(parts)


def _line(setup: commits.Setup, name: str, result: Result) -> str:
    rounds = result["rounds"]
    if setup is commits.PEER:
        ratio, (rate, *others) = "", _figures(rounds, setup.name)
    else:
        closed_loop, *_ = comparisons({name: result})
        ratio = tables.marked_ratio(closed_loop)
        pairs = zip(_figures(rounds, DEFAULT.name), _figures(rounds, commits.CONTROL), strict=True)
        rate, *others = (f"{ours} ({control})" for ours, control in pairs)
    return tables.cells(setup.label, rate, ratio, *others)


def _figures(rounds: list[Round], contender: str) -> list[str]:
    def value(figure: str) -> float:
        return median(each[f"{contender}, {figure}"] for each in rounds)

    return [tables.number(value(figure)) for figure in (commits.RATE, commits.MEDIAN, commits.P99)]
