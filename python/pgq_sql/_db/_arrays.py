"""Writes array arguments as literals, which the statement casts to their type.

psycopg's own list dumper searches the list for a type and escapes each element with regular
expressions, which takes longer than the server needs to insert a job.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import timedelta
from itertools import count


def with_literals(text: bytes, values: Mapping[str, object]) -> tuple[bytes, dict[str, object]]:
    """Return a statement and its arguments with each list replaced by its literal.

    With `array_nulls = off`, NULL in a literal is a string. None is therefore sent as a string that
    differs from all other elements, and the statement replaces it.
    """
    arguments = dict(values)
    for name, items in values.items():
        if not isinstance(items, list):
            continue
        if None not in items:
            arguments[name] = _literal(items)
            continue
        null = arguments[f"{name}_null"] = _unused_string(items)
        arguments[name] = _literal([null if item is None else item for item in items])
        array = f"pg_catalog.array_replace(%({name})s::text[], %({name}_null)s::text, null)"
        text = text.replace(f"%({name})s".encode(), array.encode())
    return text, arguments


def _unused_string(items: list[object]) -> str:
    taken = {item for item in items if isinstance(item, str)}
    return next(text for number in count() if (text := f"n{number}") not in taken)


def interval_literal(value: timedelta) -> str:
    """Return an interval with a sign on each field, so that IntervalStyle does not affect it."""
    return f"{value.days:+} days {value.seconds:+} seconds {value.microseconds:+} microseconds"


def _literal(items: list[object]) -> str:
    elements = [str(item) if type(item) is int else _element(item) for item in items]
    return f"{{{','.join(elements)}}}"


def _element(item: object) -> str:
    if isinstance(item, timedelta):
        return interval_literal(item)
    escaped = str(item).replace("\\", "\\\\").replace('"', '\\"')
    return f'"{escaped}"'
