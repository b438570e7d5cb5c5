"""Compares the payloads of a task, whichever fields of their models were set."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress

from .._values._unset import models, without_lists
from ..tasks._codec import Codec


def completed(codec: Codec, payload: Mapping[str, object]) -> dict[str, object]:
    """Return a payload with all fields of its models, and no lists of unset fields."""
    return {key: _readings(codec, key, one)[0] for key, one in payload.items()}


def same_call(codec: Codec, payload: Mapping[str, object], other: object) -> bool:
    """Return whether two payloads have equal arguments."""
    if not isinstance(other, Mapping) or payload.keys() != other.keys():
        return False
    with suppress(Exception):  # an array's == has no truth value
        for key, one in payload.items():
            # Equal sets may have different orders, and equal dumps different private values.
            both = zip(_readings(codec, key, one), _readings(codec, key, other[key]), strict=False)
            if without_lists(one) != without_lists(other[key]) and all(a != b for a, b in both):
                return False
        return True
    return False


def _readings(codec: Codec, key: str, data: object) -> list[object]:
    """Return an argument's complete JSON value, and then its Python value if that holds models."""
    plain = without_lists(data)
    with suppress(Exception):  # the application's validators may raise anything
        value = (field := codec.field_of(key)).decode(data)
        if any(models(value, data)) and contains(complete := field.dump(value), plain):
            return [complete, value]
    return [plain]


def contains(whole: object, part: object) -> bool:
    """Return what jsonb's `@>` returns for two objects, or for two values within objects."""
    if isinstance(whole, Mapping) and isinstance(part, Mapping):
        return all(key in whole and contains(whole[key], one) for key, one in part.items())
    if isinstance(whole, list) and isinstance(part, list):
        return all(any(contains(item, one) for item in whole) for one in part)
    return isinstance(whole, bool) == isinstance(part, bool) and whole == part
