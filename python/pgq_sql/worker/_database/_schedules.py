"""Schedules that a worker declares at start-up."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import KW_ONLY, dataclass, field, fields
from datetime import timedelta

from ..._db._caller_transaction import Joinable
from ...client import Client
from ...words import Backoff, Misfire, Overlap


@dataclass(frozen=True, slots=True)
class Schedule:
    """A schedule for a worker to create or update at start-up. See `Client.schedule`."""

    name: str
    queue: str
    _: KW_ONLY
    cron: str | None = None
    """Five fields (minute, hour, day of month, month, day of week) or a macro such as @daily."""
    every: timedelta | None = None
    """A fixed interval, counted from 1970-01-01 UTC. Use either this or `cron`."""
    payload: object = field(default_factory=dict)
    timezone: str | None = None
    """The time zone for `cron`, such as 'Europe/Berlin'. The default is UTC."""
    misfire: Misfire | None = None
    """Which missed ticks to run: the latest ('one', the default), 'all', or none ('skip')."""
    misfire_window: timedelta | None = None
    """Ticks that are overdue by more than this are skipped."""
    overlap: Overlap | None = None
    """'skip' omits a tick while the previous job is unfinished. The default is 'allow'."""
    priority: int | None = None
    max_attempts: int | None = None
    visibility_timeout: timedelta | None = None
    expires_in: timedelta | None = None
    retry_backoff: Backoff | None = None
    retry_factor: float | None = None
    retry_delay: timedelta | None = None
    retry_max_delay: timedelta | None = None
    retry_jitter: tuple[float, float] | None = None
    group_key: str | None = None
    dedup_key: str | None = None
    headers: Mapping[str, object] | None = None
    keep_done: timedelta | None = None
    max_run_time: timedelta | None = None
    options: Mapping[str, object] | None = None


def declare(client: Client, schedules: Iterable[Schedule], conn: Joinable) -> list[str]:
    """Create or update the schedules, and return the names of those that changed."""
    return [
        one.name
        # A fixed order prevents deadlocks between workers that start together.
        for one in sorted(schedules, key=lambda one: one.name)
        if client.schedule(
            **{part.name: getattr(one, part.name) for part in fields(one)}, conn=conn
        )
    ]
