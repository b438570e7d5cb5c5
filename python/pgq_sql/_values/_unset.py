"""Keeps track of which fields of a pydantic model were set, as `exclude_unset` requires.

A field that is not set is stored and listed under `KEY` in the model's JSON object. A model that is
in a set or does not ignore unknown keys cannot have the list, so its unset fields are omitted.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import MISSING, fields, is_dataclass
from typing import Any, Literal, get_origin

from pydantic import BaseModel

from ._aliases import NO_ALIASES, Aliases
from ._pairs import Pair, key_of, pairs

KEY = "pgq_unset"


def record(value: object, data: object, *, omit: bool, may_list: bool, defaults: bool) -> None:
    """Change `data`, the JSON value for `value`, so that it shows the fields that are not set.

    With `defaults`, also list the fields of dataclasses that have their defaults.
    """
    for one, stored, in_set, extra in list(_objects(value, data)):
        ignores_list = extra in (None, "ignore")
        if isinstance(one, BaseModel):
            _record_unset(one, stored, omit=omit, can_list=may_list and not in_set and ignores_list)
        elif defaults and ignores_list and is_dataclass(one):
            _record_defaults(one, stored)


def _record_unset(model: BaseModel, stored: dict[str, Any], *, omit: bool, can_list: bool) -> None:
    for name, field in type(model).__pydantic_fields__.items():
        if name not in model.__pydantic_fields_set__ and (key := key_of(model, name)) in stored:
            # A Literal field may select the class in a union.
            omits = (omit or not can_list) and get_origin(field.annotation) is not Literal
            if omits and _is_default(field, model.__dict__.get(name)):
                del stored[key]
            elif can_list:
                stored.setdefault(KEY, []).append(name)


def _record_defaults(one: Any, stored: dict[str, Any]) -> None:
    """Any field of a dataclass may be set, so all are kept."""
    known = {f.name: f for f in fields(one)} | getattr(one, "__pydantic_fields__", {})
    for name, field in known.items():
        if key_of(one, name) in stored and _is_default(field, getattr(one, name)):
            stored.setdefault(KEY, []).append(name)


def restore(value: object, data: object, aliases: Aliases) -> None:
    """Mark the fields that `data` lists as not set in `value`, which was decoded from it."""
    for model, stored, in_set, extra in models(value, data, aliases):
        if not in_set and extra != "allow":  # otherwise the list is the application's data
            model.__pydantic_fields_set__.difference_update(listed_names(stored))


def listed_names(stored: Mapping[str, object]) -> set[str]:
    """Return the fields that a model's JSON object lists as not set."""
    return set(map(str, names)) if isinstance(names := stored.get(KEY), list) else set()


def without_lists(data: object) -> object:
    """Return a copy of a JSON value without the lists of unset fields."""
    if isinstance(data, Mapping):
        return {key: without_lists(one) for key, one in data.items() if key != KEY}
    return list(map(without_lists, data)) if isinstance(data, list) else data


def models(value: object, data: object, aliases: Aliases = NO_ALIASES) -> Iterator[Pair]:
    """Yield each model in a value that is stored as a JSON object."""
    return (p for p in _objects(value, data, aliases) if isinstance(p.value, BaseModel))


def _objects(value: object, data: object, aliases: Aliases = NO_ALIASES) -> Iterator[Pair]:
    return (p for p in pairs(value, data, leaves=False, aliases=aliases) if type(p.data) is dict)


def _is_default(field: Any, value: object) -> bool:
    """Return whether validation gives the field this value if the key is missing."""
    if (factory := field.default_factory) not in (None, MISSING):
        # Another factory, such as date.today, may return the same value now but not later.
        kind = get_origin(factory) or factory
        return kind in (list, dict, set, frozenset, tuple) and value == factory()
    return value is field.default or (value == field.default) is True
