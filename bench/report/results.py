"""The stored measurements, and the comparisons that follow from them."""

from __future__ import annotations

import json
import math
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import TypedDict

from bench.harness.scenario import Round, Row, Scenario
from bench.scenarios import SCENARIOS

FILE = "bench/measurements.json"
TIE = 0.05
"""The relative difference below which two contenders count as equal."""


class Environment(TypedDict):
    """When, where and with what a scenario ran."""

    date: str
    release: str
    machine: str
    versions: str
    settings: str


class Result(TypedDict):
    """A scenario's latest run."""

    environment: Environment
    rounds: list[Round]
    steal: int
    """The percentage of the CPUs' time that a hypervisor withheld during the scenario."""


@dataclass(frozen=True)
class Comparison:
    """A row with the values of its two contenders in each round."""

    scenario: Scenario
    row: Row
    rounds: list[tuple[float, float]]

    @property
    def peer(self) -> str:
        """The other library. A contender's name can have a variant after a comma."""
        return self.row.against.partition(",")[0]

    @property
    def ours(self) -> float:
        """The median of our values."""
        return median(ours for ours, _ in self.rounds)

    @property
    def theirs(self) -> float:
        """The median of the other values."""
        return median(theirs for _, theirs in self.rounds)

    @property
    def ratios(self) -> list[float]:
        """The ratio in each round."""
        return [ours / theirs for ours, theirs in self.rounds]

    @property
    def ratio(self) -> float:
        """The median ratio."""
        return median(self.ratios)

    @property
    def unit(self) -> str:
        """The unit of both values."""
        return self.row.unit or self.scenario.unit

    @property
    def lower_is_better(self) -> bool:
        """True if the values are costs."""
        own = self.row.lower_is_better
        return self.scenario.lower_is_better if own is None else own

    @property
    def is_tie(self) -> bool:
        """True if the difference is small, or the rounds disagree on which contender is better."""
        is_close = math.isclose(self.ours, self.theirs, rel_tol=TIE)
        return is_close or min(self.ratios) <= 1 <= max(self.ratios)

    @property
    def peer_is_ahead(self) -> bool:
        """True if the other contender is measurably better."""
        return not self.is_tie and not self.reaches(1)

    def reaches(self, bound: float) -> bool:
        """Return true if the ratio is at least as good as the bound."""
        return self.ratio <= bound if self.lower_is_better else self.ratio >= bound


def load(root: Path) -> dict[str, Result]:
    """Return the stored results by scenario."""
    return dict(json.loads((root / FILE).read_text())) if (root / FILE).exists() else {}


def save(root: Path, name: str, result: Result) -> None:
    """Replace one scenario's result, and remove those of scenarios that no longer exist."""
    names = {scenario.name for scenario in SCENARIOS}
    kept = {stored: value for stored, value in load(root).items() if stored in names}
    (root / FILE).parent.mkdir(parents=True, exist_ok=True)
    (root / FILE).write_text(json.dumps({**kept, name: result}, indent=1) + "\n")


def comparisons(results: dict[str, Result]) -> list[Comparison]:
    """Return the rows that were measured, in the order of the scenarios."""
    found = []
    for scenario in SCENARIOS:
        rounds = results[scenario.name]["rounds"] if scenario.name in results else []
        for row in scenario.rows:
            stored = [each for each in rounds if row.ours in each and row.against in each]
            if pairs := [(each[row.ours], each[row.against]) for each in stored]:
                found.append(Comparison(scenario, row, pairs))
    return found
