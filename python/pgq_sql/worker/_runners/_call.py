"""The interface between the dispatcher and the runners."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol, TypeAlias

from .._handlers._jobs import HeldJob
from .._handlers._settlements import Settlement

Unit: TypeAlias = Sequence[HeldJob]
"""The jobs of one handler call: a single job or a batch."""


class RunnerEvents(Protocol):
    """The calls that a runner makes to the worker, from any thread."""

    unsettled: dict[int, Unit]
    """The units that have no settlements yet, by `id(unit)`. A runner only reads this."""

    def slot_added(self) -> None:
        """Report that the runner's `slots` has increased."""

    def start_next(self) -> Unit | None:
        """Return the next waiting unit, if any. The runner must call its handler at once."""

    def returned(self, unit: Unit) -> None:
        """Stop the unit's timeout, because its handler has returned or raised."""

    def finished(self, unit: Unit, settlements: Sequence[Settlement]) -> None:
        """Report one settlement for each job of a unit whose handler has returned."""


class Runner(Protocol):
    """Runs handlers. The dispatcher, lease and watchdog threads call it, so it must not block."""

    @property
    def slots(self) -> int:
        """The number of handlers that can run at a time."""
        ...

    def wake(self, count: int) -> None:
        """Start up to `count` additional waiting units."""

    def cancel(self, unit: Unit) -> None:
        """Stop the unit's handler if it is running and can be stopped."""

    def replace(self, unit: Unit) -> bool:
        """Free the slot of a handler that `cancel` did not stop. Return False if impossible."""
        ...

    def close(self, timeout: float) -> None:
        """Shut down, waiting up to `timeout` seconds for running handlers."""
