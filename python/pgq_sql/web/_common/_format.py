"""The template filters that format values."""

from __future__ import annotations

import re
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from markupsafe import Markup

from ..._sql_interface._options import UNLIMITED
from ...client._figures import Count

MISSING = "\N{EN DASH}"
MAX_JSON = 100_000
MAX_INDENT = 20
_UNITS = {"d": 86_400, "h": 3600, "min": 60, "s": 1}
_JSON_TOKEN = re.compile(r'"(?:[^"\\]|\\.)*"?|\[\]|\{\}|[\[\]{}]|, ')


def show(value: object) -> str:
    """Format a column's value. Numbers and intervals are not rounded."""
    match value:
        case None:
            return MISSING
        case bool():
            return "yes" if value else "no"
        case int():
            return f"{value:,}"
        case datetime():
            return _moment(value)
        case timedelta():
            return _interval(value)
    return str(value)


def limit(value: object) -> object:
    """Replace the number that stands for no limit with the word that the forms accept."""
    return "unlimited" if value == UNLIMITED else value


def group_key(key: str) -> str:
    """Quote a key that begins or ends with white space, which a page would not show."""
    return key if key == key.strip() else f'"{key}"'


def editable(value: object) -> str:
    """Format a setting for a field of a form, in a notation that the server accepts."""
    if isinstance(value, timedelta):
        return _interval(value)
    return "" if value is None else str(value)


def _interval(value: timedelta) -> str:
    if value == timedelta.max:
        return "forever"
    seconds = value.total_seconds()
    unit = next((unit for unit, size in _UNITS.items() if seconds and seconds % size == 0), "s")
    number = Decimal(f"{seconds / _UNITS[unit]:.15g}")
    return f"{number:f} {unit}"  # The server accepts no exponent.


def _moment(value: datetime) -> str:
    if value.year in (datetime.min.year, datetime.max.year):
        return MISSING
    seconds = round((value - datetime.now(UTC)).total_seconds())
    distance = duration(timedelta(seconds=abs(seconds)))
    text = f"in {distance}" if seconds > 0 else f"{distance} ago" if seconds else "now"
    exact = value.astimezone(UTC).isoformat(" ", "seconds")
    return Markup('<time datetime="{0}" title="{0}">{1}</time>').format(exact, text)


def clock_time(value: datetime | None, zone: str | None) -> str:
    """Format a time as a clock in `zone` shows it. The result names the zone that it is in."""
    if value is None or value.year in (datetime.min.year, datetime.max.year):
        return MISSING
    try:
        local = value.astimezone(ZoneInfo(zone) if zone else UTC)
    except (ZoneInfoNotFoundError, ValueError, OSError):  # The server can know other zones.
        local = value.astimezone(UTC)
    seconds = f":{local:%S}" if local.second else ""
    return f"{local:%a %Y-%m-%d %H:%M}{seconds} {local:%Z}"


def duration(value: timedelta | None) -> str:
    """Format an interval approximately, in its largest unit."""
    if value is None:
        return MISSING
    seconds = value.total_seconds()
    for unit, size in _UNITS.items():
        if seconds >= size:
            return f"{round(seconds / size, 1 if seconds < 10 * size else 0):g} {unit}"
    return f"{round(seconds * 1000, 1 if seconds < 0.01 else 0):g} ms"


def jobs(count: int) -> str:
    """Format a number of jobs."""
    return "1 job" if count == 1 else f"{count:,} jobs"


def count_of(value: int, exact: bool) -> Count:
    """Format a number of jobs that is a lower bound unless it is `exact`."""
    return Count(value, not exact)


def headline(error: str) -> str:
    """Return the line of an error or a Python traceback that holds its message."""
    return re.sub(r"\ATraceback \(.*(?:\n .*)*\n", "", error).strip().partition("\n")[0][:200]


def json(text: str | None, length: int = MAX_JSON, command: str = "pgq job --json") -> str:
    """Indent the text of a jsonb value. It is not parsed, so numbers keep every digit."""
    depth = 0

    def indent(found: re.Match[str]) -> str:
        nonlocal depth
        token = found[0]
        depth += (token in ("[", "{")) - (token in ("]", "}"))
        newline = "\n" + "  " * min(depth, MAX_INDENT)
        if token in ("]", "}"):
            return newline + token
        return token[0] + newline if token in ("[", "{", ", ") else token

    text = text or "null"
    rest = f"…\n\nTruncated. {command} prints the whole value." if text[length:] else ""
    return _JSON_TOKEN.sub(indent, text[:length]) + rest


FILTERS: list[Callable[..., object]] = [
    show,
    clock_time,
    limit,
    group_key,
    duration,
    jobs,
    count_of,
    headline,
    json,
]
