"""A worker's options and their validation."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta

from .._db._conninfo import with_defaults
from ..errors import InvalidArgument
from ._database._schedules import Schedule
from ._runtime._timings import Timings


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """The keyword arguments of `Worker` and `AsyncWorker`, which describe them, and the timings."""

    concurrency: int
    prefetch: int
    max_abandoned: int
    poll_interval: timedelta
    drain_timeout: timedelta
    listen: bool
    listener_dsn: str | None
    schedules: tuple[Schedule, ...]
    processes: int | None
    max_jobs_per_process: int | None
    find_shard: bool
    timings: Timings

    @property
    def slots(self) -> int:
        """The number of handler calls that can run at a time."""
        return self.processes or self.concurrency

    def __post_init__(self) -> None:
        for name, minimum in (("concurrency", 1), ("prefetch", 0), ("max_abandoned", 0)):
            if (value := getattr(self, name)) < minimum:
                raise InvalidArgument(f"{name} must be at least {minimum}, not {value}")
        for name in ("processes", "max_jobs_per_process"):
            if (value := getattr(self, name)) is not None and value < 1:
                raise InvalidArgument(f"{name} must be at least 1, not {value}")
        if self.max_jobs_per_process and not self.processes:
            raise InvalidArgument("max_jobs_per_process requires processes")
        for name in ("poll_interval", "drain_timeout"):
            if not isinstance(value := getattr(self, name), timedelta):
                raise TypeError(f"{name} must be timedelta, not {type(value).__name__}")
        if (seconds := self.poll_interval.total_seconds()) <= 0:
            raise InvalidArgument(f"poll_interval must be positive, not {seconds:g} s")
        if (seconds := self.drain_timeout.total_seconds()) < 0:
            raise InvalidArgument(f"drain_timeout must be at least 0, not {seconds:g} s")
        if self.listener_dsn is not None:
            with_defaults(self.listener_dsn)  # raises if it is malformed
        for one in self.schedules:
            if not isinstance(one, Schedule):
                raise TypeError(
                    f"schedules must contain Schedule objects, not {type(one).__name__}"
                )
