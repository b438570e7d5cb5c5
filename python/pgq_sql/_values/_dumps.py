"""Compares values by their dumps, which is all that a task requires of an argument or a result.

This is the check of package 0.2. Programs rely on what it accepts, so it must not become stricter.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import fields, is_dataclass
from datetime import datetime
from typing import Any

from pydantic import BaseModel, TypeAdapter


def dump_alike(adapter: TypeAdapter[list[Any]], sent: object, arrived: object) -> bool:
    """Return whether two values have equal dumps, and hold the same classes of models."""
    dumps = (adapter.dump_python([one], round_trip=True, warnings=False) for one in (sent, arrived))
    return _same(*dumps) and _classes(sent) == _classes(arrived)


def _same(left: object, right: object) -> bool:
    if isinstance(left, list | tuple) and isinstance(right, list | tuple):
        return len(left) == len(right) and all(map(_same, left, right))
    if isinstance(left, dict) and isinstance(right, dict):
        return left.keys() == right.keys() and all(_same(left[key], right[key]) for key in left)
    if isinstance(left, datetime) and isinstance(right, datetime):
        # In an hour that daylight saving time repeats, == is false between time zones.
        return left.isoformat() == right.isoformat()
    return left == right


def _classes(value: object) -> Counter[type]:
    """Count the classes of the models and dataclasses in a value, which a dump does not show."""
    parts = _dumped_parts(value)
    return Counter(type(one) for one in parts if isinstance(one, BaseModel) or is_dataclass(one))


def _dumped_parts(value: object) -> Iterator[object]:
    yield value
    if isinstance(value, BaseModel):
        declared = type(value).__pydantic_fields__.items()
        value = [getattr(value, name, None) for name, one in declared if not one.exclude]
    elif is_dataclass(value):
        value = [getattr(value, one.name) for one in fields(value) if one.init]
    elif isinstance(value, Mapping):
        value = list(value.values())
    if isinstance(value, list | tuple | set | frozenset):
        for item in value:
            yield from _dumped_parts(item)
