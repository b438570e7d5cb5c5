"""Rejects a name that has several values, where only the last one would apply."""

from __future__ import annotations

from collections.abc import Iterable

from starlette.exceptions import HTTPException

_LISTS = ("selected", "outcome")
"""The dashboard reads every value of these parameters."""
_DISPLAY = ("after", "before", "period")
"""These parameters choose a page or a chart, and select nothing."""


def check(source: str, items: Iterable[tuple[str, object]]) -> None:
    """Raise status 400 if a later value would replace a different one, which can select more."""
    seen: dict[str, object] = {}
    for name, value in items:
        if name not in (*_LISTS, *_DISPLAY) and seen.get(name) not in (None, "", value):
            raise HTTPException(400, f"The {source} has {name} more than once.")
        seen[name] = value
