"""The published medians, from which the page and its plot are generated.

Unlike the raw results, they are in Git. A run replaces only the scenarios that it measured.
"""

from __future__ import annotations

import json
from pathlib import Path
from typing import TypedDict

from bench.harness.result import Result
from bench.harness.scenario import Scenario


class Medians(TypedDict):
    """The published result of one scenario."""

    command: str
    environment: str
    rows: dict[str, dict[str, str]]
    """Values by contender and figure, rounded and formatted as the page shows them."""


def format_number(value: float) -> str:
    """Format a value with up to two decimals, depending on its magnitude."""
    if value == int(value) or abs(value) >= 1000:
        return f"{value:,.0f}"
    return f"{value:.1f}" if abs(value) >= 100 else f"{value:.2f}"


def summarize(scenario: Scenario, result: Result) -> Medians:
    """Reduce a raw result to the medians of the scenario's figures."""
    rows = {}
    for contender, runs in result.runs.items():
        rows[contender] = {
            figure: format_number(result.median(contender, figure))
            for figure in scenario.figures
            if result.has(contender, figure)
        }
        rows[contender]["runs"] = str(len(runs))
    environment = ", ".join(f"{name} {value}" for name, value in result.server.items())
    return Medians(command=result.command, environment=environment, rows=rows)


def load(file: Path) -> dict[str, Medians]:
    """Return the medians by scenario name."""
    return json.loads(file.read_text()) if file.exists() else {}


def update(file: Path, scenario: Scenario, result: Result) -> None:
    """Replace one scenario's medians and keep all others."""
    published = load(file) | {scenario.name: summarize(scenario, result)}
    file.write_text(json.dumps(published, indent=1) + "\n")
