"""Schedules as an application declares them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import KW_ONLY, dataclass, field, fields
from datetime import timedelta

from .._db._caller_transaction import Joinable
from ..client import Client
from ..words import Backoff, Misfire, Overlap


@dataclass(frozen=True, slots=True)
class Schedule:
    """What `Client.schedule` takes, to be given to a worker, which makes it so when it starts."""

    name: str
    queue: str
    _: KW_ONLY
    cron: str | None = None
    """Five fields: minute, hour, day of month, month, day of week; or @daily and the like."""
    every: timedelta | None = None
    """Instead of `cron`: an interval, counted from 1970-01-01 UTC."""
    payload: object = field(default_factory=dict)
    timezone: str | None = None
    """In which `cron` is meant, such as 'Europe/Berlin'; UTC unless said."""
    misfire: Misfire | None = None
    """Of ticks that were missed: 'one' runs the last (the default), 'all' each, 'skip' none."""
    misfire_window: timedelta | None = None
    """None that is later than that."""
    overlap: Overlap | None = None
    """'skip': no job while the one before is not finished; 'allow' unless said."""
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
    options: Mapping[str, object] | None = None


def declare(client: Client, schedules: Iterable[Schedule], conn: Joinable) -> list[str]:
    """Make them so; the answer names those that were not. Others, and pauses, are left alone."""
    return [
        one.name
        # In one order, so that two of these do not wait for each other.
        for one in sorted(schedules, key=lambda one: one.name)
        if client.schedule(
            **{part.name: getattr(one, part.name) for part in fields(one)}, conn=conn
        )
    ]
