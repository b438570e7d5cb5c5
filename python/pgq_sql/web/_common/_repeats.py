"""Rejects a name that has several values, where only the last one would apply."""

from __future__ import annotations

from collections.abc import Iterable

from starlette.exceptions import HTTPException

from ...filters import JobFilter

_SELECTING = frozenset(
    {*JobFilter.__annotations__, "id", "name", "q", "within", "list"}
    | {"confirmed", "count", "first_id", "last_id"}  # the fields of a confirmation
)
"""The parameters that select jobs or other objects. The application's `auth` may read others."""


def check(source: str, items: Iterable[tuple[str, object]]) -> None:
    """Raise status 400 if a later value would replace a different one, which can select more."""
    seen: dict[str, object] = {}
    for name, value in items:
        if name in _SELECTING and seen.get(name) not in (None, "", value):
            raise HTTPException(400, f"The {source} has {name} more than once.")
        seen[name] = value
