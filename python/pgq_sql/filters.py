"""The filter that selects jobs for listing, counting and bulk changes."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import timedelta
from typing import TypedDict
from uuid import UUID

from .words import State, Substate


class JobFilter(TypedDict, total=False):
    """Conditions that a job must all meet. An unknown key or a value of None is rejected.

    The keys are those of the SQL function `find_jobs`, and "Filters" in the manual describes them.
    Durations are `timedelta` values.
    """

    queue: str
    state: State | Substate | list[State] | list[Substate] | list[State | Substate]
    ids: list[int]
    parent_id: int
    external_id: str | int | UUID
    dedup_key: str | int | UUID
    task: str
    needs_task: str
    payload_has: object
    arguments: Mapping[str, str | float]
    any_argument: str | float
    headers_has: object
    error_has: str
    error_pattern: str
    reason: str
    group_key: str | int | UUID
    worker: str
    older_than: timedelta
    newer_than: timedelta
    ended_within: timedelta
