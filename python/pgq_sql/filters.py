"""The filter that selects jobs for listing, counting and bulk changes."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import timedelta
from typing import TypedDict
from uuid import UUID

from .words import State, Substate


class JobFilter(TypedDict, total=False):
    """Conditions that a job must all meet. An unknown key or a value of None is rejected.

    `payload_has` and `headers_has` test containment (jsonb `@>`). `error_has` is a case-sensitive
    substring of the last error or of a dead letter's original error. `older_than` and `newer_than`
    test the time since the enqueue. `task` must equal the header `task`, or a dead letter's
    original one.

    `needs_task` selects the jobs that run this task or name it in `on_failure`, unless they have
    ended and no redrive can restore them.

    `arguments` has names and values that the payload, or a dead letter's original one, must have
    at the top level or nested. `any_argument` is a value under any name. Digits match a number or
    a string.

    `ended_within` tests the time since the job died, was acked or was cancelled. For a live dead
    letter, it counts from the death of its job.

    `error_pattern` and `reason` select the dead jobs and dead letters that `count_dead_by_error`
    counts under these values; the pattern "" stands for None. `ids` has at most 1,000 elements.

    `state` also accepts the substates of `count_substates`. If it includes
    "retrying", `error_pattern` also selects the jobs that `count_retrying_by_error` counts.

    `dedup_key` selects the live job that holds the key, and the dead, done and cancelled jobs
    that had it.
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
