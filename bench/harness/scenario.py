"""A measurement, and the comparisons that are reported from it."""

from __future__ import annotations

import random
from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import TypeVar

from bench.harness.server import Server

T = TypeVar("T")

Round = dict[str, float]
"""One value for each contender."""


@dataclass(frozen=True)
class Row:
    """The ratio of two contenders' values."""

    work: str
    ours: str
    against: str
    target: float | None = None
    """The ratio that we aim for. Only the benchmark's own output shows it."""
    unit: str | None = None
    """Overrides the scenario's unit."""
    lower_is_better: bool | None = None
    """Overrides the scenario's direction."""


@dataclass(frozen=True)
class Scenario:
    """Contenders that are measured together."""

    name: str
    measure: Callable[[Server, float], Round]
    """Runs one round. The second argument scales its durations and job counts."""
    rows: list[Row]
    unit: str = "jobs/s"
    lower_is_better: bool = False
    long: bool = False
    """If true, the scenario runs only with --long or --only."""


def shuffled(contenders: Collection[T]) -> list[T]:
    """Return a random order, so that no contender always runs after the same other one."""
    return random.sample(list(contenders), len(contenders))
