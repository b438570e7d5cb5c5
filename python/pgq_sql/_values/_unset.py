"""Keeps track of which fields of a pydantic model were set, as `exclude_unset` requires.

A field that is not set is stored and listed under `KEY` in the model's JSON object, where workers
of package 0.3 look for the list. A model that is in a set or does not ignore unknown keys cannot
have the list, so its unset fields are omitted instead.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Mapping
from dataclasses import fields, is_dataclass
from enum import Enum, auto
from typing import Any, Literal, get_origin

from pydantic import BaseModel, RootModel, ValidationError

KEY = "pgq_unset"

_EMPTY_FACTORIES = (list, dict, set, frozenset, tuple)


class Omit(Enum):
    """Which unset fields to omit. The encoder uses the first choice that restores the value.

    All fields are stored if possible, because defaults may differ in the worker. The
    other choices serve unions and validators whose outcome depends on the keys that are present.
    """

    NOTHING = auto()
    NONES = auto()
    DEFAULTS = auto()
    DEFAULTS_AND_LIST = auto()
    """Also omit the list under `KEY`, for a validator that rejects unknown keys."""


def record(value: object, data: object, omit: Omit) -> None:
    """Change `data`, the JSON value for `value`, so that it shows the fields that are not set."""
    for model, stored, in_set in _models(value, data):
        kind, given = type(model), model.__pydantic_fields_set__
        can_list = (
            omit is not Omit.DEFAULTS_AND_LIST and not in_set and _ignores_unknown_keys(model)
        )
        listed = []
        for name, field in kind.__pydantic_fields__.items():
            if name in given or (key := field.serialization_alias or name) not in stored:
                continue
            wanted = omit is Omit.DEFAULTS or (omit is Omit.NONES and stored[key] is None)
            if (wanted or not can_list) and can_omit(model, name):
                del stored[key]
            elif can_list:
                listed.append(name)
        if listed:
            stored[KEY] = listed


def restore(value: object, data: object) -> None:
    """Mark the fields that `data` lists as not set in `value`, which was decoded from it."""
    for model, stored, in_set in _models(value, data):
        # In a model that keeps unknown keys, the list is the application's data.
        if KEY in stored and not in_set and model.model_config.get("extra") != "allow":
            model.__pydantic_fields_set__.difference_update(listed_names(stored))


def listed_names(stored: Mapping[str, object]) -> set[str]:
    """Return the fields that a model's JSON object lists as not set."""
    names = stored.get(KEY)
    return set(map(str, names)) if isinstance(names, list) else set()


def is_forbidden(error: ValidationError) -> bool:
    """Return whether a model has rejected `KEY` as an unknown key."""
    return any(one["type"] == "extra_forbidden" and one["loc"][-1] == KEY for one in error.errors())


def holds_model(value: object, data: object) -> bool:
    """Return whether `data` has the JSON object of a model in `value`."""
    return any(_models(value, data))


def can_omit(model: BaseModel, name: str) -> bool:
    """Return whether validation gives the field its current value if the key is missing."""
    field, value = type(model).__pydantic_fields__[name], model.__dict__.get(name)
    if get_origin(field.annotation) is Literal:
        return False  # it may select the class in a union
    if field.default_factory is not None:
        # Another factory, such as date.today, may return the same value now but not later.
        return field.default_factory in _EMPTY_FACTORIES and value == field.default_factory()
    return value is field.default or (value == field.default) is True


def _ignores_unknown_keys(model: BaseModel) -> bool:
    return model.model_config.get("extra") in (None, "ignore")


def _models(
    value: Any, data: object, in_set: bool = False
) -> Iterator[tuple[BaseModel, dict[str, Any], bool]]:
    """Yield each model in a value with its JSON object, and whether it is inside a set.

    A set has the order of its JSON array only in the process that encodes it.
    """
    pairs: Any = ()
    if isinstance(value, BaseModel):
        if isinstance(value, RootModel):
            pairs = [(value.__dict__.get("root"), data)]
        elif isinstance(data, dict):
            yield value, data, in_set
            pairs = [
                (value.__dict__.get(name), data.get(field.serialization_alias or name))
                for name, field in type(value).__pydantic_fields__.items()
            ]
            pairs += [(one, data.get(key)) for key, one in (value.__pydantic_extra__ or {}).items()]
    elif isinstance(data, list):
        in_set = in_set or isinstance(value, set | frozenset)
        if isinstance(value, list | tuple | deque | set | frozenset):
            pairs = zip(value, data, strict=False)
    elif isinstance(data, dict):
        if is_dataclass(value):
            declared = getattr(value, "__pydantic_fields__", {})
            for one in fields(value):
                key = getattr(declared.get(one.name), "serialization_alias", None) or one.name
                pairs += ((getattr(value, one.name, None), data.get(key)),)
        elif isinstance(value, Mapping):
            # A TypedDict has its own order. Keys that are not strings are in the order of `data`.
            pairs = [
                (one, data.get(key, by_position))
                for (key, one), by_position in zip(value.items(), data.values(), strict=False)
            ]
    for one, stored in pairs:
        if isinstance(stored, dict | list):
            yield from _models(one, stored, in_set)
