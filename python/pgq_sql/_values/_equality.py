"""Compares JSON values that may hold models, and removes their lists of unset fields."""

from __future__ import annotations

from collections.abc import Mapping

from ._unset import KEY


def without_records(data: object) -> object:
    """Return a copy of a JSON value without the lists of unset fields."""
    if isinstance(data, Mapping):
        return {key: without_records(one) for key, one in data.items() if key != KEY}
    return list(map(without_records, data)) if isinstance(data, list) else data


def contains(whole: object, part: object) -> bool:
    """Return what jsonb's `@>` returns for two objects, or for two values within objects."""
    if isinstance(whole, Mapping) and isinstance(part, Mapping):
        return all(key in whole and contains(whole[key], one) for key, one in part.items())
    if isinstance(whole, list) and isinstance(part, list):
        return all(any(contains(item, one) for item in whole) for one in part)
    return isinstance(whole, bool) == isinstance(part, bool) and whole == part
