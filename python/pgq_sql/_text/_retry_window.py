"""The text of a retry window, for the command line and the dashboard."""

from datetime import timedelta

from ..models import RetryWindow

_UNITS = {"y": 31_557_600, "d": 86_400, "h": 3600, "m": 60, "s": 1}
_CENTURY = timedelta(seconds=100 * _UNITS["y"])


def format_window(window: RetryWindow) -> str:
    """Return the rounded range of a retry window, such as `6s to 9s`."""
    if window.shortest > _CENTURY:
        return "over 100y"
    return " to ".join(dict.fromkeys(map(_rounded, (window.shortest, window.longest))))


def describe_window(window: RetryWindow) -> str:
    """Return a sentence that says how long a queue keeps retrying."""
    when = f"after {format_window(window)} of retries" if window.longest else "without any delay"
    return f"A job that keeps failing is dead {when}."


def _rounded(span: timedelta) -> str:
    seconds = span.total_seconds()
    for unit, size in _UNITS.items():
        if seconds >= size:
            return f"{round(seconds / size, 1 if seconds < 10 * size else 0):g}{unit}"
    return f"{round(seconds * 1000)}ms" if seconds else "0s"
