"""Warns of arguments that are read as true or false but have another type."""

from __future__ import annotations

from ._warnings import warn


def warn_of_non_booleans(**flags: object) -> None:
    """Warn of each flag whose value suggests another meaning, such as a duration or a list."""
    for name, value in flags.items():
        # None, 0 and 1 are usual ways to write a flag.
        if value not in (None, False, True):
            message = (
                f"{name} must be True or False, not {type(value).__name__};"
                f" this value is treated as {bool(value)}"
            )
            warn(UserWarning(message))
