"""The text of a duration."""

from collections.abc import Mapping
from datetime import timedelta
from typing import Any

UNITS = {"d": 86_400_000, "h": 3_600_000, "m": 60_000, "s": 1000, "ms": 1}
"""The length of each printed duration unit, in milliseconds."""

RETENTIONS = ("keep_done", "keep_dead")
_FOREVER = ("infinity", "104249 days 23:47:34.74", "9007199254740 ms")
"""Infinity, and the longest duration as `get_job_options` returns it and as the client sends it."""


def with_forever(options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options of a job or a schedule, with "forever" for an unlimited retention."""
    return {
        name: "forever" if name in RETENTIONS and value in _FOREVER else value
        for name, value in options.items()
    }


def format_duration(span: timedelta) -> str:
    """Format a duration in the syntax of the command line, such as `1h30m`."""
    if span == timedelta.max:
        return "forever"
    remaining, parts = round(span.total_seconds() * 1000), []
    for unit, size in UNITS.items():
        if remaining >= size:
            parts.append(f"{remaining // size}{unit}")
            remaining %= size
    return "".join(parts) or "0s"
