"""The base class of all scenarios."""

from __future__ import annotations

from abc import ABC, abstractmethod
from dataclasses import dataclass

from bench.harness.result import Run, Target
from bench.harness.server import Server


@dataclass(frozen=True)
class Size:
    """The duration and scale of a run."""

    seconds: float = 5
    """Duration of a run, unless the scenario has its own."""
    scale: float = 1
    """Factor applied to the scenario's own job counts and durations."""


@dataclass(frozen=True, kw_only=True)
class Scenario(ABC):
    """A measurement. Each round runs every contender once."""

    name: str
    about: str
    """The description in the report."""
    figures: tuple[str, ...]
    """The figures to report."""
    targets: tuple[Target, ...] = ()
    long: bool = False
    """If true, the scenario runs only with --long or --only."""
    repeat: int = 0
    """Maximum number of rounds; 0 means no limit."""

    @abstractmethod
    def round(self, server: Server, size: Size, number: int, /) -> dict[str, Run]:
        """Measure all contenders once."""
