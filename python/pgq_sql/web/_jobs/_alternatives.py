"""The searches that the Jobs page offers after a search that was rejected or found nothing.

They are only links. The search box does not guess, because its filter can select jobs to change.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from itertools import islice
from time import monotonic
from typing import NamedTuple

from psycopg.errors import QueryCanceled
from starlette.exceptions import HTTPException
from starlette.requests import Request

from ...errors import InvalidArgument, QueueNotFound
from .._common import _counts
from . import _filter
from ._readings import Reading

_MAX_OFFERED = 5
_MAX_TRIED = 16
_MAX_READ = 200
"""A long text has thousands of readings, of which none may be usable."""
_SECONDS = 2
"""No search starts after this time, because each can read every payload."""
_NOT_TRIED = "not tried, because the searches took too long"
_NO_MATCH = "probably no match"


class Offer(NamedTuple):
    """A link to another search. `note` is empty if the search finds a job."""

    label: str
    conditions: dict[str, str]
    note: str = ""


def offers(
    request: Request,
    readings: Iterable[Reading],
    usual: Iterable[Reading],
    active: dict[str, str],
    keys: Collection[str],
) -> list[Offer]:
    """Return the readings that find a job, or else the `usual` ones.

    Each differs from the `active` filter and uses only `keys`.
    """
    usable = islice(_usable(islice(readings, _MAX_READ), active, keys), _MAX_TRIED)
    found = list(islice(_with_matches(request, usable), _MAX_OFFERED))
    return found or [Offer(*one, _NO_MATCH) for one in _usable(usual, active, keys)]


def _usable(
    readings: Iterable[Reading], active: dict[str, str], keys: Collection[str]
) -> Iterator[Reading]:
    seen = [active]
    for label, conditions in readings:
        # An offer shows that a job matches, so a reading with a hidden key must not be tried.
        if conditions not in seen and all(key in keys for key in conditions):
            seen.append(conditions)
            yield label, conditions


def _with_matches(request: Request, readings: Iterable[Reading]) -> Iterator[Offer]:
    deadline = monotonic() + _SECONDS
    for label, conditions in readings:
        if monotonic() >= deadline:
            yield Offer(label, conditions, _NOT_TRIED)
            continue
        try:
            if _counts.matching(request, _filter.as_json(request, conditions), 1).value:
                yield Offer(label, conditions)
        except (HTTPException, InvalidArgument, QueueNotFound):
            continue  # The reading has an invalid value.
        except QueryCanceled:
            deadline = monotonic()
            yield Offer(label, conditions, _NOT_TRIED)
