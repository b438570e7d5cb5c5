"""Suggests an existing queue for a mistyped name."""

from collections.abc import Iterable
from difflib import get_close_matches


def suggest_queue(missing: str | None, names: Iterable[str]) -> str:
    """Return a sentence with the name most like that of a missing queue, or ""."""
    if missing is not None:
        by_lower = {name.lower(): name for name in names if name != missing}
        for nearest in get_close_matches(missing.lower(), by_lower, n=1):
            return f'Did you mean "{by_lower[nearest]}"?'
    return ""
