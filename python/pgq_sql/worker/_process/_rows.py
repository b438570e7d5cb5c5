"""Converts claimed jobs to rows of built-in values, which pickle ten times faster, and back."""

from __future__ import annotations

import pickle
from collections.abc import Callable
from dataclasses import fields
from datetime import datetime
from functools import lru_cache
from operator import attrgetter
from typing import Any

from ...models import Job
from .._job._held_job import stored_field

Row = list[Any]

_NAMES = [one.name for one in fields(Job)]
_JSON = [_NAMES.index("payload"), _NAMES.index("headers")]
_TIMES = [n for n, one in enumerate(fields(Job)) if one.type in (datetime, "datetime")]
_columns = attrgetter(*_NAMES[:-1])  # without `children`
# The first fields of a settlement, in order, with the job's key in place of the job.
settlement_row = attrgetter(
    "job.key",
    "verb",
    "error",
    "delay",
    "result",
    "keep_done",
    "exception_class",
    "logged",
    "pause",
    "is_retry",
    "is_postponed",
    "drops_result",
    "frames",
)
_dump_zone = lru_cache(pickle.dumps)
_load_zone = lru_cache(pickle.loads)


def to_row(job: Job) -> Row:
    """Return the row of a job whose JSON values are `Encoded`."""
    row = [*_columns(job), stored_field(job, _NAMES[-1])]
    for n in _JSON:
        if row[n] is not None:
            row[n] = row[n].text
    for n in _TIMES:
        # This protocol includes `fold`.
        _, (state, zone) = row[n].__reduce_ex__(4)
        row[n] = state, _dump_zone(zone)
    return row


def from_row(row: Row, decode: Callable[[str], object]) -> list[Any]:
    """Return the values of the job's fields. `decode` receives each JSON text."""
    values = row.copy()
    for n in _JSON:
        if row[n] is not None:
            values[n] = decode(row[n])
    for n in _TIMES:
        state, zone = row[n]
        values[n] = datetime(state, _load_zone(zone))  # type: ignore[call-arg]
    return values


def key_of(row: Row) -> tuple[int, int]:
    """Return the `key` of the row's job."""
    return row[0], row[1]
