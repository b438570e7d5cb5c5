"""The options of jobs and queues.

To add an enqueue option, add it to one of the types here, to `OPTIONS`, and to the signature of
each client method that accepts it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final, NamedTuple, TypedDict
from uuid import UUID

from ..words import Backoff, DedupMode, OnDead

UNLIMITED: Final = 1_000_000_000
"""Stands for no limit in `group_limit`, and in the `rate_limit` of `set_group_limits`."""


class ItemOptions(TypedDict, total=False):
    """The options that an outbox forwards and that each job of a batch can set in `items`."""

    max_attempts: int | None
    retry_for: timedelta | None
    keep_done: timedelta | None
    keep_dead: timedelta | None
    max_run_time: timedelta | None
    dedup_mode: DedupMode | None
    dedup_for: timedelta | None
    dedup_max_wait: timedelta | None
    dedup_aligned: bool | None
    dedup_offset: timedelta | None
    external_id: str | UUID | None
    suspended: bool | None
    attempt: int | None
    last_error: str | None
    child_results: Sequence[Mapping[str, object]] | None


class OutboxOptions(ItemOptions, total=False):
    """The arguments of `enqueue` that an outbox forwards."""

    priority: int | None
    delay: timedelta | None
    run_at: datetime | None
    visibility_timeout: timedelta | None
    expires_in: timedelta | None
    retry_backoff: Backoff | None
    retry_factor: float | None
    retry_delay: timedelta | None
    retry_max_delay: timedelta | None
    retry_jitter: tuple[float, float] | None
    group_key: str | None
    dedup_key: str | None


class EnqueueOptions(OutboxOptions, total=False):
    """All arguments of `enqueue` except the payload and the connection."""

    queue: str
    parent_id: int | None
    depends_on: Sequence[int] | None
    on_dead: OnDead | None
    headers: Mapping[str, object] | None
    options: Mapping[str, object] | None


class Option(NamedTuple):
    """A key of the SQL argument `options`."""

    type: str
    """The SQL type of the value. A `jsonb` value is sent unchanged."""
    release: str
    """The first release that has the key."""
    applies_to: str = "jobs"


OPTIONS = {
    "attempt": Option("integer", "0002"),
    "child_results": Option("jsonb", "0002"),
    "dedup_aligned": Option("boolean", "0002"),
    "dedup_offset": Option("interval", "0002"),
    "external_id": Option("text", "0002"),
    "group_order": Option("text", "0002", "queues"),
    "group_rate_interval": Option("interval", "0003", "queues"),
    "group_rate_limit": Option("integer", "0003", "queues"),
    "items": Option("jsonb", "0002", "batches"),
    "keep_dead": Option("interval", "0003"),
    "keep_done": Option("interval", "0002"),
    "last_error": Option("text", "0002"),
    "max_backlog": Option("integer", "0002", "queues"),
    "max_run_time": Option("interval", "0002", "queues and jobs"),
    "on_failure": Option("jsonb", "0005", "tasks"),
    "retry_for": Option("interval", "0005", "queues and jobs"),
    "suspended": Option("boolean", "0002"),
}

JOB_OPTIONS = tuple(name for name, option in OPTIONS.items() if "jobs" in option.applies_to)
