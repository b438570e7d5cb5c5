"""Parses timestamps: an ISO 8601 date, a time and a time zone."""

import re
from datetime import date, datetime, time, timedelta, timezone
from typing import NoReturn
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

import typer

# datetime.fromisoformat reads a fraction after the hours or minutes as a fraction of a second.
_TIMESTAMP = re.compile(
    r"""(?P<date>\d{4}-?(?:\d\d-?\d\d|W\d\d(?:-?\d)?))
    (?:\D(?P<hour>\d\d|\d(?!\d))(?::?(?P<minute>\d\d)(?::?(?P<second>\d\d))?)?
      (?P<fraction>(?:[.,]\d+)*)(?:\ ?(?P<half>[ap])m\b)?)?
    \ ?(?P<zone>[a-z+-].*)?""",
    re.ASCII | re.IGNORECASE | re.VERBOSE,
)
_OFFSET = re.compile(r"([+-])([01]?[0-9]|2[0-3])(?::?([0-5][0-9])(?::?([0-5][0-9]))?)?")
_EXAMPLE = "a timestamp such as 2030-01-31T12:00:00Z"


def timestamp(text: str) -> datetime:
    """Parse a timestamp. Reject one that could mean more than one instant."""
    found = _TIMESTAMP.fullmatch(" ".join(text.split()))
    if not found:
        raise typer.BadParameter(f"{text} is not {_EXAMPLE}")
    try:
        day = date.fromisoformat(found["date"].upper())
        if not found["hour"] or _OFFSET.fullmatch(found[0].removeprefix(found["date"])):
            _suggest(f"{text} has no time of day", datetime.combine(day, time()))
        hour, minute, second = (int(found[name] or 0) for name in ("hour", "minute", "second"))
        if found["half"]:
            if hour > 12:
                raise ValueError("hour must be in 1..12")
            hour = hour % 12 + (12 if found["half"] in "pP" else 0)
        clock = f"{hour:02}:{minute:02}:{second:02}{found['fraction']}"
        if not found["second"] and found["fraction"].strip(".,0"):
            clock = clock[: 5 if found["minute"] else 2] + re.sub("[.,]", ":", found["fraction"])
            if not re.fullmatch(r"..(:..){1,2}", clock):
                raise ValueError("only seconds can have a fraction")
            meant = _in_zone(text, datetime.fromisoformat(f"{day}T{clock}"), found["zone"])
            raise typer.BadParameter(f"{text} is ambiguous: write {meant.isoformat()}")
        return _in_zone(text, datetime.fromisoformat(f"{day}T{clock}"), found["zone"])
    except ValueError as error:
        raise typer.BadParameter(f"{text} is not {_EXAMPLE}: {error}") from error


def _in_zone(text: str, local: datetime, zone: str | None) -> datetime:
    if not zone:
        _suggest(f"{text} has no time zone", local)
    if offset := _OFFSET.fullmatch("+0" if zone.lower() in ("z", "zulu", "utc", "gmt") else zone):
        hours, minutes, seconds = (int(offset[1] + one) for one in offset.groups("0")[1:])
        span = timedelta(hours=hours, minutes=minutes, seconds=seconds)
        return local.replace(tzinfo=timezone(span))
    # An abbreviation such as CST names several zones, and POSIX reverses the sign of UTC+1.
    if "/" not in zone:
        _suggest(f"{text} has an ambiguous time zone", local)
    try:
        first, second = (local.replace(tzinfo=ZoneInfo(zone), fold=fold) for fold in (0, 1))
    except (ZoneInfoNotFoundError, ValueError, OSError):
        _suggest(f"{text} has an unknown time zone", local)
    if first.utcoffset() != second.utcoffset():
        raise typer.BadParameter(
            f"{text} is skipped or repeated by a clock change: "
            f"write {first.isoformat()} or {second.isoformat()}"
        )
    return first


def _suggest(problem: str, local: datetime) -> NoReturn:
    raise typer.BadParameter(f"{problem}: write {local.isoformat()}Z or {local.isoformat()}+01:00")
