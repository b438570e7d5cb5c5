"""Reads the name of a missing queue, and suggests an existing queue for a mistyped name."""

import re
from collections.abc import Iterable
from difflib import get_close_matches

SUGGESTION = "Did you mean"
"""The start of a sentence that names a similar queue."""


def missing_queue(detail: str | None) -> str | None:
    """Return the name with which the detail of `QueueNotFound` ends.

    None means that creating a queue is not the remedy, as for a queue on another shard.
    """
    found = re.fullmatch(r'(?:.*?: )?queue "(.*)"', detail or "", re.DOTALL)
    return found[1] if found else None


def suggest_queue(detail: str | None, names: Iterable[str]) -> str:
    """Return a sentence with the name most like the one in the detail of `QueueNotFound`, or ""."""
    if missing := missing_queue(detail):
        by_lower = {name.lower(): name for name in names if name != missing}
        for nearest in get_close_matches(missing.lower(), by_lower, n=1):
            return f'{SUGGESTION} "{by_lower[nearest]}"?'
    return ""
