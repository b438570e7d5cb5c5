"""What a worker reports about itself."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Report:
    """The number of jobs that a worker has claimed, and the outcomes of those claims."""

    claimed: int = 0
    acked: int = 0
    retried: int = 0
    dead: int = 0
    released: int = 0
    """Released without using an attempt: snoozed, paused, not started, or unfinished at a stop."""
    lost: int = 0
    """Ended by another session or by lease expiry, or rejected each time it was settled."""
    left: int = 0
    """Not settled when the worker stopped. These jobs stay claimed until their leases expire. Those
    whose handlers have outlasted the drain are settled earlier if the program exits."""
    cancelled: int = 0
    """Failed or released after a newer job had taken the dedup key, and therefore not run again."""


@dataclass(frozen=True, slots=True)
class Health:
    """The result of a worker's `health`."""

    live: bool
    """False if the worker is not running or needs a restart. An outage does not affect this."""
    ready: bool
    """True if the worker is live and can claim from all of its queues."""
    problems: tuple[str, ...] = ()
    """The reasons why the worker is not ready. Handlers that occupy a slot 10 seconds after their
    jobs were cancelled are listed too, although the worker is ready while it has other slots."""
    abandoned: int = 0
    """The number of handlers that still run after their timeout and no longer occupy a slot."""
