"""Formats values as text and as JSON."""

import io
import json
import math
import re
import sys
from collections.abc import Iterable, Mapping
from dataclasses import fields, is_dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from itertools import repeat
from typing import Any

from ..._sql_interface._options import UNLIMITED
from ..._text._controls import CONTROLS
from ..._text._durations import format_duration
from ...models import ErrorCount, LetterCount, RetryingCount, Unreadable

MAX_DEPTH = 500
"""Printing is recursive, so a value with more levels than this is shown as text."""

_encode = json.JSONEncoder(ensure_ascii=False).encode

ON_SIGNAL = "on signal"
"""Shown as the run time of a job that waits without a deadline."""


def loads(text: str) -> object:
    """Decode stored JSON with exact numbers. Raise ValueError if it must be shown as text."""
    value = json.loads(text, parse_float=_decimal)
    level = [value]
    for _ in range(MAX_DEPTH + 1):
        containers = [one for one in level if isinstance(one, dict | list)]
        if not containers:
            return value
        level = [
            item for one in containers for item in (one.values() if isinstance(one, dict) else one)
        ]
    raise ValueError(f"the value has more than {MAX_DEPTH} levels")


def _decimal(text: str) -> Decimal:
    # Many JSON parsers would reject the whole listing for one number that overflows a float.
    if math.isinf(float(text)):
        raise ValueError("a number is too large for a float")
    return Decimal(text)


def to_json(value: object) -> Any:
    """Convert a value for JSON: timestamps to ISO 8601 in UTC, and durations to seconds."""
    if isinstance(value, Unreadable):
        return value.text
    if is_dataclass(value):
        return to_json({field.name: getattr(value, field.name) for field in fields(value)})
    if isinstance(value, datetime):
        return value.astimezone(UTC).isoformat().replace("+00:00", "Z")
    if isinstance(value, timedelta):
        return "infinity" if value == timedelta.max else value.total_seconds()
    if isinstance(value, Mapping):
        row: dict[str, Any] = {}
        for name, item in value.items():
            row[name] = to_json(item)
            if isinstance(item, Unreadable):
                # The key "unreadable" is beside the value, so that no payload can imitate it.
                row.setdefault("unreadable", {})[name] = str(item.error)
        return row
    if isinstance(value, list | tuple):
        return list(map(to_json, value))
    return value


def format_json(value: object, newline: str = "") -> str:
    """Encode JSON with exact numbers and escaped control characters.

    The result is one line, unless `newline` is a line break followed by the current indentation.
    """
    if value is None:
        return "null"
    if isinstance(value, Decimal):
        return f"{value:f}"
    if isinstance(value, str):
        # Without ensure_ascii, json escapes only the C0 controls.
        return escape(_encode(value))
    if not value or not isinstance(value, dict | list | tuple):
        return _encode(value)
    inner = newline and newline + "  "
    # Unlike a comprehension, map adds no stack frame for each level.
    if isinstance(value, dict):
        values = map(format_json, value.values(), repeat(inner))
        brackets, items = "{}", map("{}: {}".format, map(format_json, map(str, value)), values)
    else:
        brackets, items = "[]", map(format_json, value, repeat(inner))
    return brackets[0] + inner + f",{inner or ' '}".join([*items]) + newline + brackets[1]


def print_json(value: object) -> None:
    """Print one JSON document in UTF-8, regardless of the locale."""
    use_utf8()
    print(format_json(to_json(value), "\n"))


def print_json_array(items: Iterable[object]) -> None:
    """Print the same text as `print_json(list(items))`, one item at a time."""
    use_utf8()
    separator = "["
    for item in items:
        print(separator, format_json(to_json(item), "\n  "), sep="\n  ", end="")
        separator = ","
    print("[]" if separator == "[" else "\n]")


def use_utf8() -> None:
    """Make stdout write UTF-8 and LF, regardless of the locale and the system."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(encoding="utf-8", newline="\n")


def format_limit(value: object) -> object:
    """Replace the number that stands for no limit with the word that the options accept."""
    return "unlimited" if value == UNLIMITED else value


def format_cell(value: object) -> str:
    """Format a value as one line without terminal control characters."""
    match value:
        case None:
            return ""
        case bool():
            return "yes" if value else "no"
        case timedelta():
            return format_duration(value)
        case datetime():
            return f"{value.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}"
        case Unreadable():
            return escape(value.text)
        case dict() | list() | tuple() | Decimal():
            return format_json(value)
    return escape(str(value))


def format_payload(value: object) -> str:
    """Format a JSON value for a table, where other nulls are empty and booleans are yes or no."""
    return format_json(value) if isinstance(value, bool | None) else format_cell(value)


def escape(text: str) -> str:
    """Replace control characters with their JSON escape sequences."""
    return CONTROLS.sub(lambda found: json.dumps(found[0])[1:-1], text)


def single_line(text: str) -> str:
    """Replace line breaks and tabs with spaces, and escape other control characters."""
    return escape(re.sub(r"[\n\t]+", " ", text))


def pluralize(number: int, label: str) -> str:
    """Return the number followed by the singular or plural noun."""
    return f"{number} {label}" + ("" if number == 1 else "s")


def truncate(text: str, limit: int = 80) -> str:
    """Truncate text to `limit` characters, including an ellipsis."""
    return text if len(text) <= limit else text[: limit - 1] + "…"


def first_line(error: str | None) -> str:
    """Format the start of an error for a table. An exception group's causes get the full length."""
    line = format_cell((error or "").partition("\n")[0])
    group = re.match(r".{,80}? \(\d+ sub-exceptions?\): ", line)
    start = group.end() if group else 0
    return line[:start] + truncate(line[start:])


def format_count(item: ErrorCount | LetterCount | RetryingCount) -> str:
    """Format a count, followed by + if it is a lower bound."""
    return f"{item.count}{'' if item.exact else '+'}"
