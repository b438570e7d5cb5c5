"""The text of a duration."""

from datetime import timedelta

UNITS = {"d": 86_400_000, "h": 3_600_000, "m": 60_000, "s": 1000, "ms": 1}
"""The length of each printed duration unit, in milliseconds."""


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
