"""Reads the durations and times that a user types."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from starlette.exceptions import HTTPException

from ..._db._statements import LONGEST_MS
from ..._text._duration_parser import parse_duration
from ._format import editable

_LONGEST = timedelta(milliseconds=LONGEST_MS)
_YEARS = _LONGEST.days // 365
_SHORTEST = timedelta(milliseconds=1)
_MAX_LENGTH = 100
"""The time to parse a duration grows with the square of its length."""


class WrongInput(HTTPException):
    """A typed value that the user must correct. A form returns with this message."""

    def __init__(self, message: str, status: int = 400) -> None:
        super().__init__(status, message)


def interval(label: str, text: str, *, allow_zero: bool = False) -> str:
    """Read a duration as the command line does, and return it as an interval with one unit.

    The server must not get the user's text, because it reads "1,5 hours" as 29 hours.
    """
    if len(text) > _MAX_LENGTH:
        raise WrongInput(f"{label} must have at most {_MAX_LENGTH} characters.")
    try:
        span = parse_duration(text)
    except ValueError as error:
        raise WrongInput(f"{label}: {error}.") from None
    if span > _LONGEST:
        raise WrongInput(f"{label} must be at most {_YEARS} years.")
    if span < _SHORTEST and not allow_zero:
        raise WrongInput(f"{label} must be at least 1 ms.")
    return editable(span)


def moment(label: str, text: str) -> datetime:
    """Read a time, which is in UTC unless it has an offset."""
    try:
        value = datetime.fromisoformat(text)
    except ValueError:
        raise WrongInput(f"{label} must be written as 2030-01-31T12:00.") from None
    value = value.replace(tzinfo=value.tzinfo or UTC)
    if abs(value - datetime.now(UTC)) > _LONGEST:
        raise WrongInput(f"{label} must be within {_YEARS} years from now.")
    return value
