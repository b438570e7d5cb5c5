"""Finds the first difference between a value that is sent and the value that would arrive."""

from __future__ import annotations

import typing
from collections import OrderedDict, deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import fields, is_dataclass
from datetime import datetime, time
from enum import Enum
from typing import Any

from pydantic import BaseModel, RootModel

from ._unset import can_omit

_PLAIN = frozenset({str, int, float, bool, bytes, type(None)})
_MISSING = object()
_CHANGED = ": conversion to JSON and back changes the value"


class Comparison:
    """Compares values of the type that a core schema describes, or JSON values if it is None."""

    def __init__(self, schema: object, *, tuples_as_lists: bool = False) -> None:
        self._schema = schema
        self._tuples_as_lists = tuples_as_lists
        self.incomplete = False
        """Whether a value contained objects that `==` cannot compare."""

    def difference(self, sent: Any, arrived: Any) -> str | None:
        """Return the path and the kind of the difference, without the value, or None."""
        kind = type(sent)
        if kind is not type(arrived):
            if not self._may_arrive_as(sent, arrived):
                return f": {kind.__name__} would arrive as {type(arrived).__name__}"
        elif kind in _PLAIN:
            return None if sent == arrived else _CHANGED
        if isinstance(sent, BaseModel):
            return self._of_models(sent, arrived)
        if isinstance(sent, list | tuple | deque):
            if len(sent) != len(arrived):
                return _CHANGED
            if isinstance(sent, deque) and sent.maxlen != getattr(arrived, "maxlen", None):
                return ": the maxlen of a deque cannot be stored"
            return self._first(zip(range(len(sent)), sent, arrived, strict=True))
        if isinstance(sent, Mapping):
            if isinstance(arrived, OrderedDict) and list(sent) != list(arrived):
                return ": jsonb does not keep the order of keys; send a list of pairs"
            return self._of_members(sent, arrived) or self._of_values(sent, sent, arrived)
        if isinstance(sent, set | frozenset):
            return self._of_members(sent, arrived)
        if is_dataclass(sent):
            return self._first(
                (one.name, getattr(sent, one.name, _MISSING), getattr(arrived, one.name, _MISSING))
                for one in fields(sent)
                if one.init or one.compare
            )
        return self._of_objects(sent, arrived)

    def _may_arrive_as(self, sent: object, arrived: object) -> bool:
        """Return whether a value of another class is what the annotation asks for."""
        kind = type(arrived)
        if type(sent) in _PLAIN:
            # A dataclass does not validate its fields, so a `float` field may hold an integer.
            return self._schema is not None and (sent == arrived) is True
        if isinstance(sent, BaseModel) or is_dataclass(sent):
            return False
        if self._tuples_as_lists and isinstance(sent, tuple) and kind is list:
            return True
        if isinstance(sent, tuple | deque) and kind is list:
            return any(one in (Sequence, typing.Sequence) for one, _ in _classes(self._schema))
        if isinstance(sent, Enum) and (type(sent), True) in _classes(self._schema):
            return False
        return isinstance(sent, kind)

    def _first(self, parts: Iterable[tuple[object, object, object]]) -> str | None:
        for name, sent, arrived in parts:
            if sent is not arrived and (found := self.difference(sent, arrived)):
                return f".{name}{found}"
        return None

    def _of_values(
        self, keys: Iterable[Any], sent: Mapping[Any, Any], arrived: Mapping[Any, Any]
    ) -> str | None:
        return self._first((k, sent.get(k, _MISSING), arrived.get(k, _MISSING)) for k in keys)

    def _of_members(self, sent: Any, arrived: Any) -> str | None:
        """Compare the members of sets or the keys of mappings, whose classes `==` ignores."""
        members = {one: one for one in arrived}
        if len(sent) != len(members) or any(
            one not in members or self.difference(one, members[one]) for one in sent
        ):
            return f": conversion to JSON and back changes a {_member_of(sent)}"
        return None

    def _of_models(self, sent: BaseModel, arrived: BaseModel) -> str | None:
        declared = type(sent).__pydantic_fields__
        for name, field in declared.items():
            left, right = sent.__dict__.get(name, _MISSING), arrived.__dict__.get(name, _MISSING)
            if left is not right and (found := self.difference(left, right)):
                return f".{name}{': an excluded field is not stored' if field.exclude else found}"
        if sent.__pydantic_extra__ or arrived.__pydantic_extra__:
            extras = sent.__pydantic_extra__ or {}, arrived.__pydantic_extra__ or {}
            if found := self.difference(*extras):
                return found
        for name, one in _private_attributes(sent).items():
            if self.difference(one, _private_attributes(arrived).get(name, _MISSING)):
                return f".{name}: a private attribute is not stored"
        if _dumps_its_fields(sent):
            for name in arrived.__pydantic_fields_set__ - sent.__pydantic_fields_set__:
                if name in declared and can_omit(sent, name):
                    return f".{name}: the field is not set, but would arrive as set"
        return None

    def _of_objects(self, sent: Any, arrived: Any) -> str | None:
        if isinstance(sent, datetime | time):
            # In an hour that daylight saving time repeats, == is false between time zones.
            same = sent.isoformat() == arrived.isoformat()
        elif sent is arrived:
            same = True
        elif _has_no_eq(type(sent)) or not isinstance(same := sent == arrived, bool):
            self.incomplete = same = True
        return None if same else _CHANGED


def _private_attributes(model: BaseModel) -> dict[str, Any]:
    """Return the attributes that JSON would lose."""
    return getattr(model, "__pydantic_private__", None) or {}


def _dumps_its_fields(model: BaseModel) -> bool:
    """Return whether `exclude_unset` has an effect on the model's own fields."""
    decorators = getattr(model, "__pydantic_decorators__", None)
    if decorators is None or isinstance(model, RootModel):
        return False
    return all(one.info.mode == "wrap" for one in decorators.model_serializers.values())


def _has_no_eq(kind: Any) -> bool:
    return kind.__eq__ is object.__eq__


def _member_of(container: object) -> str:
    return "key" if isinstance(container, Mapping) else "member"


def _classes(schema: object, in_union: bool = False) -> Iterator[tuple[object, bool]]:
    """Yield each class that a core schema names, and whether it is a choice of a union."""
    if isinstance(schema, list | tuple):
        for one in schema:
            yield from _classes(one, in_union)
    elif isinstance(schema, dict):
        if "cls" in schema:
            yield schema["cls"], in_union
        for key, one in schema.items():
            yield from _classes(one, key == "choices")
