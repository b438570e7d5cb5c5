"""Formats values, and prints JSON and progress bars."""

from __future__ import annotations

import io
import json
import re
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import fields, is_dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

from ._parsing import UNITS


def to_json(value: object) -> Any:
    """Convert a value for JSON: timestamps to ISO 8601 in UTC, and durations to seconds."""
    if is_dataclass(value):
        return {field.name: to_json(getattr(value, field.name)) for field in fields(value)}
    if isinstance(value, datetime):
        return value.astimezone(UTC).isoformat().replace("+00:00", "Z")
    if isinstance(value, timedelta):
        return "infinity" if value == timedelta.max else value.total_seconds()
    if isinstance(value, Mapping):
        return {name: to_json(item) for name, item in value.items()}
    if isinstance(value, list | tuple):
        return [to_json(item) for item in value]
    return value


def print_json(value: object) -> None:
    """Print one JSON document in UTF-8, regardless of the locale."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(encoding="utf-8")
    print(json.dumps(to_json(value), ensure_ascii=False, indent=2))


def format_duration(span: timedelta) -> str:
    """Format a duration in the syntax of the command line, such as `1h30m`."""
    if span == timedelta.max:
        return "forever"
    remaining, parts = round(span.total_seconds() * 1000), []
    for unit, size in UNITS.items():
        if unit != "w" and remaining >= size:
            parts.append(f"{remaining // size}{unit}")
            remaining %= size
    return "".join(parts) or "0s"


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
        case dict() | list() | tuple():
            return single_line(json.dumps(value, ensure_ascii=False))
    return single_line(str(value))


def single_line(text: str) -> str:
    """Replace line breaks and other control characters with spaces."""
    return re.sub(r"[\x00-\x1f\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069]+", " ", text)


def pluralize(number: int, label: str) -> str:
    """Return the number followed by the singular or plural noun."""
    return f"{number} {label}" + ("" if number == 1 else "s")


def truncate(text: str, limit: int = 80) -> str:
    """Truncate text to `limit` characters, including an ellipsis."""
    return text if len(text) <= limit else text[: limit - 1] + "…"


@contextmanager
def progress(label: str, total: int | None, *, quiet: bool) -> Iterator[Callable[[int], None]]:
    """Show a progress bar if stderr is a terminal. Yields a function that sets the count."""
    if quiet or not sys.stderr.isatty():
        yield lambda _: None
        return
    from rich import progress as rich
    from rich.console import Console

    bar_columns = (rich.BarColumn(), rich.MofNCompleteColumn())
    with rich.Progress(
        rich.TextColumn("{task.description}"),
        *(bar_columns if total is not None else (rich.SpinnerColumn(),)),
        rich.TimeElapsedColumn(),
        console=Console(stderr=True, highlight=False),
        redirect_stdout=False,  # stdout may be a pipe or a file
        transient=True,
    ) as bar:
        task = bar.add_task(label, total=total)

        def show(count: int) -> None:
            text = label if total is not None else f"{label}: {count:,}"
            bar.update(task, completed=count, description=text)

        yield show
