"""Keeps track of which fields of a pydantic model were set, as `exclude_unset` requires.

A field that is not set is stored and listed under `KEY` in the model's JSON object. A model that is
in a set or does not ignore unknown keys cannot have the list, so its unset fields are omitted.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Literal, get_origin

from pydantic import BaseModel

from ._pairs import Pair, key_of, pairs

KEY = "pgq_unset"


def record(value: object, data: object, *, omit: bool, may_list: bool) -> None:
    """Change `data`, the JSON value for `value`, so that it shows the fields that are not set."""
    for model, stored, in_set, extra in list(models(value, data)):
        can_list = may_list and not in_set and extra in (None, "ignore")
        for name in type(model).__pydantic_fields__:
            if name not in model.__pydantic_fields_set__ and (key := key_of(model, name)) in stored:
                if (omit or not can_list) and _can_omit(model, name):
                    del stored[key]
                elif can_list:
                    stored.setdefault(KEY, []).append(name)


def restore(value: object, data: object) -> None:
    """Mark the fields that `data` lists as not set in `value`, which was decoded from it."""
    for model, stored, in_set, extra in models(value, data):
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


def models(value: object, data: object) -> Iterator[Pair]:
    """Yield each model in a value that is stored as a JSON object."""
    return (
        p for p in pairs(value, data) if type(p.data) is dict and isinstance(p.value, BaseModel)
    )


def _can_omit(model: BaseModel, name: str) -> bool:
    """Return whether validation gives the field its current value if the key is missing."""
    field, value = type(model).__pydantic_fields__[name], model.__dict__.get(name)
    if get_origin(field.annotation) is Literal:
        return False  # it may select the class in a union
    if (factory := field.default_factory) is not None:
        # Another factory, such as date.today, may return the same value now but not later.
        return factory in (list, dict, set, frozenset, tuple) and value == factory()
    return value is field.default or (value == field.default) is True
