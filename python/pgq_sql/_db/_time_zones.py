"""Converts and checks the time zone of a schedule."""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import UTC
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError, available_timezones

from ..errors import InvalidArgument

_WITHOUT_DATABASE = re.compile(r"UTC|Etc/GMT[+-][0-9]{1,2}")
"""The names that the SQL function `_named_zone` does not look up."""


def zone_name(zone: object) -> str:
    """Return the name under which the server knows a zone."""
    if isinstance(zone, str):
        return zone
    if zone is UTC:
        return "UTC"
    if not isinstance(zone, ZoneInfo):
        raise TypeError(f"timezone must be str or ZoneInfo, not {type(zone).__name__}")
    if zone.key is None:
        raise InvalidArgument("timezone must have a name, but this ZoneInfo was read from a file")
    return zone.key


def check_zone(name: str) -> None:
    """Raise `InvalidArgument` if Python's time zone database lacks the name."""
    if _WITHOUT_DATABASE.fullmatch(name):
        return
    # This reads one file, whereas the list below reads all.
    with suppress(ZoneInfoNotFoundError, ValueError, OSError):
        ZoneInfo(name)
        return
    # PostgreSQL ignores the letter case. Without a database, as on Windows, only it can decide.
    known = {one.lower() for one in available_timezones()}
    if known and name.lower() not in known:
        raise InvalidArgument(
            f"no such time zone: {name!r}",
            hint="If the name is correct, install or upgrade tzdata.",
        )
