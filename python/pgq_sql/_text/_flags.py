"""Rejects arguments that would be read as true or false but have another type."""

from __future__ import annotations


def require_booleans(**flags: object) -> None:
    """Raise `TypeError` for a value that suggests another meaning, such as "false" or a list."""
    for name, value in flags.items():
        # None, 0 and 1 are usual ways to write a flag.
        if value not in (None, False, True):
            raise TypeError(f"{name} must be True or False, not {type(value).__name__}")
