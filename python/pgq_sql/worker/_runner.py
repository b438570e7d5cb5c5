"""The interface between the dispatcher and the runners."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Protocol, TypeAlias

from ._jobs import HeldJob
from ._settlements import Settlement

Unit: TypeAlias = Sequence[HeldJob]
"""The jobs of one handler call: a single job or a batch."""


class RunnerEvents(Protocol):
    """The callbacks of a runner. They may be called from any thread."""

    def started(self, unit: Unit) -> None:
        """Called just before the handler is."""

    def finished(self, units: Sequence[Unit], settlements: Sequence[Settlement]) -> None:
        """Called after handlers have finished, with one settlement for each job."""


class Runner(Protocol):
    """Runs handlers for the dispatcher. The lease and watchdog threads also call `cancel`."""

    def submit(self, units: Iterable[Unit]) -> None:
        """Queue the units to be started in this order."""

    def take_pending(self) -> list[Unit]:
        """Remove and return the units whose handlers have not started."""
        ...

    def cancel(self, unit: Unit) -> None:
        """Stop the unit's handler if possible."""

    def close(self, timeout: float) -> None:
        """Shut down, waiting up to `timeout` seconds for running handlers."""
