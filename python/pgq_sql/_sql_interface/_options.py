"""The types of the keywords that set a job's options. `_known_options()` declares the SQL keys."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final, TypedDict
from uuid import UUID

from ..words import Backoff, DedupMode, OnDead
from ._catalog import OPTIONS

UNLIMITED: Final = 1_000_000_000
"""Stands for no limit in `max_crashes` and in the limits of groups."""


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
    external_id: str | int | UUID | None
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
    group_key: str | int | UUID | None
    dedup_key: str | int | UUID | None


class EnqueueOptions(OutboxOptions, total=False):
    """All arguments of `enqueue` except the payload and the connection."""

    queue: str
    parent_id: int | None
    depends_on: Sequence[int] | None
    on_dead: OnDead | None
    headers: Mapping[str, object] | None
    options: Mapping[str, object] | None


JOB_OPTIONS = tuple(name for name in OPTIONS if name in ItemOptions.__annotations__)
"""The keys of `options` that are also keywords of `Client.enqueue`."""
