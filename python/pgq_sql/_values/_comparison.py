"""Finds the first difference between a value that is sent and the value that would arrive."""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Mapping
from dataclasses import is_dataclass
from datetime import datetime, time
from typing import Any

from pydantic import BaseModel

from ._pairs import attributes

_PLAIN = frozenset({str, int, float, bool, bytes, type(None)})
_CHANGED = ": conversion to JSON and back changes the value"


def difference(sent: Any, arrived: Any, opaque: list[object], lax: bool = False) -> str | None:
    """Return the path and the kind of the difference, without the value, or None.

    Objects that `==` cannot compare count as equal, and are appended to `opaque`. With `lax`,
    private attributes and excluded fields that have a default are not compared.
    """
    # A dataclass does not validate its fields, so a `float` field may hold an integer.
    if sent is arrived or (type(sent) in _PLAIN and (sent == arrived) is True):
        return None
    kind: Any = type(sent)
    if arrived is None:
        return f": {kind.__name__} cannot be converted to JSON and back"
    has_fields = isinstance(sent, BaseModel) or is_dataclass(sent)
    as_list = isinstance(sent, tuple | deque) and type(arrived) is list
    if not (kind is type(arrived) if has_fields else as_list or isinstance(sent, type(arrived))):
        return f": {kind.__name__} would arrive as {type(arrived).__name__}"
    if has_fields:
        return _of_fields(sent, arrived, opaque, lax)
    if isinstance(sent, list | tuple | deque):
        return _of_sequence(sent, arrived, opaque, lax)
    if isinstance(sent, Mapping | set | frozenset):
        return _of_members(sent, arrived, opaque, lax)
    return _of_scalar(sent, arrived, opaque)


def _of_sequence(sent: Any, arrived: Any, opaque: list[object], lax: bool) -> str | None:
    if getattr(sent, "maxlen", None) != getattr(arrived, "maxlen", None):
        return ": the maxlen of a deque cannot be stored"
    if len(sent) != len(arrived):
        return _CHANGED
    return _of_values(dict(enumerate(sent)), dict(enumerate(arrived)), opaque, lax)


def _of_members(sent: Any, arrived: Any, opaque: list[object], lax: bool) -> str | None:
    if isinstance(arrived, OrderedDict) and list(sent) != list(arrived):
        return ": jsonb does not keep the order of keys; send a list of pairs"
    members = {one: one for one in arrived}  # == ignores their classes and private attributes
    if members.keys() != set(sent) or any(difference(k, members[k], opaque, lax) for k in sent):
        return ": conversion to JSON and back changes a key or member"
    return _of_values(sent, arrived, opaque, lax) if isinstance(sent, Mapping) else None


def _of_values(sent: Any, arrived: Any, opaque: list[object], lax: bool) -> str | None:
    for key in sent:
        if found := difference(sent[key], arrived[key], opaque, lax):
            return f".{key}{found}"
    return None


def _of_scalar(sent: Any, arrived: Any, opaque: list[object]) -> str | None:
    if isinstance(sent, datetime | time):
        # In an hour that daylight saving time repeats, == is false between time zones.
        return None if sent.isoformat() == arrived.isoformat() else _CHANGED
    kind: Any = type(sent)
    if kind.__eq__ is object.__eq__ or not isinstance(same := sent == arrived, bool):
        opaque.append(sent)
        return None
    return None if same else _CHANGED


def _of_fields(sent: Any, arrived: Any, opaque: list[object], lax: bool) -> str | None:
    declared = getattr(type(sent), "__pydantic_fields__", {})
    left, right = (
        attributes(one) | (getattr(one, "__pydantic_private__", None) or {})
        for one in (sent, arrived)
    )
    for name in left | right:
        field, hidden = declared.get(name), None
        if name in getattr(sent, "__private_attributes__", ()):
            hidden = ": a private attribute is not stored"
        elif field and (field.exclude or (field.exclude_if and field.exclude_if(left.get(name)))):
            hidden = ": an excluded field is not stored"
        if hidden and lax and not (field and field.is_required()):
            continue
        in_both = name in left and name in right
        if found := difference(left[name], right[name], opaque, lax) if in_both else _CHANGED:
            return f".{name}{hidden or found}"
    return None
