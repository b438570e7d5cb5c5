"""Suggests an existing queue for a mistyped name."""

import re
from collections.abc import Iterable
from difflib import get_close_matches

SUGGESTION = "Did you mean"
"""The start of a sentence that names a similar queue."""


def suggest_queue(detail: str | None, names: Iterable[str]) -> str:
    """Return a sentence with the name most like the one in the detail of `QueueNotFound`, or ""."""
    if missing := re.fullmatch(r'queue "(.*)"', detail or ""):
        by_lower = {name.lower(): name for name in names if name != missing[1]}
        for nearest in get_close_matches(missing[1].lower(), by_lower, n=1):
            return f'{SUGGESTION} "{by_lower[nearest]}"?'
    return ""
