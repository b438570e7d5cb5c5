"""Parses timestamps: an ISO 8601 date, a time and a time zone."""

import re
from datetime import datetime
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

import typer

# Only seconds may have a fraction, because datetime.fromisoformat reads 10.30 as 10:00:00.30.
# An abbreviation such as CST names several zones, and POSIX reverses the sign of UTC+1.
_TIMESTAMP = re.compile(
    r"""(?P<local>[\dW-]{7,10}[T\ ]\d\d(?::?\d\d(?::?\d\d(?:[.,]\d+)?)?)?)\ ?
    (?:Z|UTC|GMT|(?P<offset>[+-]\d\d(?::?[0-5]\d){0,2})|(?P<name>[A-Z]+/\S+))""",
    re.ASCII | re.IGNORECASE | re.VERBOSE,
)
_EXAMPLE = "a date, time and time zone such as 2030-01-31T12:00:00Z or '2030-01-31 12:00 +01:00'"


def timestamp(text: str) -> datetime:
    """Parse a timestamp. Reject one that could mean more than one instant."""
    found = _TIMESTAMP.fullmatch(" ".join(text.split()))
    if not found:
        raise typer.BadParameter(f"{text} is not {_EXAMPLE}")
    try:
        given = datetime.fromisoformat(found["local"].upper() + (found["offset"] or "Z"))
        zone = ZoneInfo(found["name"]) if found["name"] else given.tzinfo
    except (ZoneInfoNotFoundError, OSError) as error:
        raise typer.BadParameter(f"{text} has an unknown time zone") from error
    except ValueError as error:
        raise typer.BadParameter(f"{text} is not {_EXAMPLE}: {error}") from error
    first, second = (given.replace(tzinfo=zone, fold=fold) for fold in (0, 1))
    if first.utcoffset() != second.utcoffset():
        raise typer.BadParameter(
            f"{text} is skipped or repeated by a clock change: "
            f"write {first.isoformat()} or {second.isoformat()}"
        )
    return first
