"""What the main loop needs of a worker's work besides jobs. `_services` implements it."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import NamedTuple, Protocol

from .._job._held_job import HeldJob
from .._job._settlements import Settlement


class Reports(Protocol):
    """Reports the worker's state while it runs."""

    def start(self) -> None: ...
    def polled(self) -> None: ...
    def close(self, *, final: bool) -> None: ...


class Sweeps(Protocol):
    """Takes turns to sweep. A worker that stops when idle first waits for a due sweep."""

    awaited_until: float

    def start(self) -> None: ...
    def request(self, claimed: int) -> bool: ...
    def close(self) -> None: ...


class Limits(Protocol):
    """Finds the queues that lack a declared limit, from which the worker must not claim."""

    unserved: frozenset[str]
    faults: Mapping[str, str]

    def close(self) -> None: ...


class Services(NamedTuple):
    """The services of one run of a worker."""

    declare: Callable[[Collection[str], bool], None]
    """Runs before the first claim. It receives the queues, and whether they must exist."""
    stop_declaring: Callable[[], None]
    """Ends the wait of the schedules whose queues were missing."""
    limits: Limits
    reports: Reports
    sweeps: Sweeps
    result_dropped: Callable[[HeldJob], None]
    """Receives each job whose handler has returned a value after its own ack."""
    jobs_gone: Callable[[Sequence[HeldJob]], None]
    """Receives the lost jobs that are no longer live."""
    settle_at_exit: Callable[[Sequence[Settlement]], None]
    """Receives the settlements of the handlers that still run when the worker has stopped."""
