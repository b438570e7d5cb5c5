"""Shows the conditions of a filter as the server reads them, in the syntax of the search box."""

from __future__ import annotations

from contextlib import suppress
from typing import NamedTuple

from starlette.exceptions import HTTPException

from .._common._input import interval
from . import _filter, _search_box

_MAX_ARGUMENTS = 20
"""More arguments share one chip, because the link of each chip repeats all the others."""


class Chip(NamedTuple):
    """A term that the search box reads as one condition, and the filter without that condition."""

    term: str
    others: dict[str, str]


def chips(given: dict[str, str]) -> list[Chip]:
    """Return the conditions of a filter. Each argument is one condition."""
    found = []
    for key, value in given.items():
        terms = _search_box.argument_terms(value) if key == "arguments" else []
        if 0 < len(terms) <= _MAX_ARGUMENTS:
            found += [Chip(term, _filter.without_argument(given, name)) for name, term in terms]
        else:
            term = _search_box.term(key, _as_read(key, value))
            found.append(Chip(term, _filter.without(given, key)))
    return found


def _as_read(key: str, text: str) -> str:
    """Return the normal form of a value. An invalid value, which the page reports, is unchanged."""
    if key in _filter.JSON_KEYS:
        return text.strip()
    with suppress(HTTPException):
        if key in _filter.DURATION_KEYS:
            return interval(key, text, allow_zero=True).replace(" ", "")
        if key == "ids":
            return ",".join(map(str, _filter.job_ids(text))) or text
        if key == "parent_id":
            return str(_filter.parent_id(text))
    return text
