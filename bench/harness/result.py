"""Raw results, and the targets that the terminal output compares them with."""

from __future__ import annotations

import json
import statistics
from dataclasses import asdict, dataclass, field
from pathlib import Path


@dataclass(frozen=True)
class Run:
    """One run of one contender."""

    figures: dict[str, float]
    series: dict[str, list[float]] = field(default_factory=dict)
    """Values over the course of the run, by name."""


@dataclass(frozen=True)
class Result:
    """All runs of a scenario by contender, with the command and environment."""

    scenario: str
    date: str
    command: str
    server: dict[str, str]
    """Server version and settings, schema release and CPU count."""
    runs: dict[str, list[Run]]

    def median(self, contender: str, figure: str) -> float:
        """Return the median over the contender's runs."""
        return statistics.median(run.figures[figure] for run in self.runs[contender])

    def has(self, contender: str, figure: str) -> bool:
        """Return true if every run of the contender has the figure."""
        return all(figure in run.figures for run in self.runs.get(contender, [Run({})]))

    def save(self, folder: Path) -> None:
        """Write the result to the folder, replacing any earlier one."""
        folder.mkdir(parents=True, exist_ok=True)
        path(folder, self.scenario).write_text(json.dumps(asdict(self), indent=1) + "\n")


@dataclass(frozen=True)
class Target:
    """A bound on a contender's figure, or on its ratio to another contender's."""

    figure: str
    bound: float
    against: str = ""
    contender: str = "pgq_sql"
    at_most: bool = False

    def value(self, result: Result) -> float:
        """Return the measured value or ratio."""
        value = result.median(self.contender, self.figure)
        return value / result.median(self.against, self.figure) if self.against else value

    def measured(self, result: Result) -> bool:
        """Return false if a contender is missing, for example because it is not installed."""
        return all(
            result.has(contender, self.figure)
            for contender in (self.contender, self.against or self.contender)
        )

    def reached(self, result: Result) -> bool:
        """Return true if the value is within the bound."""
        value = self.value(result)
        return value <= self.bound if self.at_most else value >= self.bound


def path(folder: Path, scenario: str) -> Path:
    """Return the path of a scenario's raw result."""
    return folder / f"{''.join(c if c.isalnum() else '-' for c in scenario)}.json"
