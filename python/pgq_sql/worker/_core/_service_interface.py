"""What the main loop needs of a worker's work besides jobs. `_services` implements it."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import NamedTuple, Protocol


class Reports(Protocol):
    """Reports the worker's state while it runs."""

    def start(self) -> None: ...
    def close(self, *, final: bool) -> None: ...


class Sweeps(Protocol):
    """Takes turns to sweep. A worker that stops when idle first waits for a due sweep."""

    running: bool
    awaited_until: float

    def start(self) -> None: ...
    def request(self) -> None: ...
    def close(self) -> None: ...


class Services(NamedTuple):
    """The services of one run of a worker."""

    declare: Callable[[Collection[str], bool], None]
    """Runs before the first claim. It receives the queues, and whether they must exist."""
    reports: Reports
    sweeps: Sweeps
