"""Checks the numeric options of workers and consumers."""

from typing import Any

from ..errors import InvalidArgument


def require_number(name: str, value: Any) -> None:
    """Raise a TypeError that names the option if its value cannot be compared with a number."""
    try:
        _ = value < 0  # isinstance would reject proxies, such as lazily read settings
    except TypeError:
        raise TypeError(f"{name} must be a number, not {type(value).__name__}") from None


def require_at_least(name: str, value: float, minimum: int) -> None:
    """Reject a value that is not a number, or is below the minimum."""
    require_number(name, value)
    if value < minimum:
        raise InvalidArgument(f"{name} must be at least {minimum}, not {value}")
