"""What the main loop needs of a worker's work besides jobs. `_services` implements it."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple, Protocol

from .._job._held_job import HeldJob


class Refusals(Protocol):
    """Keeps warning about the schedules that the database refused at start-up."""

    def start(self, refused: set[str]) -> None: ...
    def close(self) -> None: ...


class Reports(Protocol):
    """Reports the worker's state while it runs."""

    def start(self) -> None: ...
    def close(self, *, final: bool) -> None: ...


class Sweeps(Protocol):
    """Takes turns to sweep. A worker that stops when idle first waits for a due sweep."""

    awaited_until: float

    def start(self) -> None: ...
    def request(self, claimed: int) -> bool: ...
    def close(self) -> None: ...


class Advice(Protocol):
    """Logs advice to the operator about failed jobs, each with the outcome retried or dead."""

    def check(self, failures: Sequence[tuple[HeldJob, str]]) -> None: ...


class Services(NamedTuple):
    """The services of one run of a worker."""

    declare: Callable[[Collection[str], bool], set[str]]
    """Runs before the first claim. It receives the queues, and whether they must exist. It
    returns the names of the refused schedules."""
    stop_declaring: Callable[[], None]
    """Ends the wait of the schedules whose queues were missing."""
    refusals: Refusals
    reports: Reports
    sweeps: Sweeps
    advice: Advice
    result_dropped: Callable[[HeldJob], None]
    """Receives each job whose handler has returned a value after its own ack."""
    jobs_gone: Callable[[Sequence[HeldJob]], None]
    """Receives the lost jobs that are no longer live."""
