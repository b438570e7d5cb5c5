"""Finds the fields that a caller has set, but that the worker's types would ignore."""

from __future__ import annotations

from inspect import signature
from typing import Any

from pydantic import BaseModel, TypeAdapter, ValidationError
from pydantic_core import to_json

from ._pairs import Pair, key_of, pairs
from ._unset import KEY, listed_names


def unknown_keys(adapter: TypeAdapter[Any], value: object, data: object, dump: object) -> set[str]:
    """Return the keys that `value` has lost of `data`. `dump` is what this process would store."""
    written = {id(p.value): p.data for p in pairs(value, dump) if isinstance(p.data, dict)}
    objects = [p for p in pairs(value, data) if isinstance(p.data, dict)]
    if not (keys := {key for p in objects for key in _missing(p, written.get(id(p.value), {}))}):
        return keys
    # An alias or a validator may have read such a key, which only pydantic can tell.
    if custom := {
        type(p.value) for p in objects if getattr(p.value, "__pydantic_custom_init__", 0)
    }:
        # The argument `extra` has no effect behind a model's own __init__.
        return keys.difference(*(signature(kind.__init__).parameters for kind in custom))
    try:
        adapter.validate_json(to_json([data]), extra="forbid")
    except ValidationError as error:
        kinds = ("extra_forbidden", "unexpected_keyword_argument")
        return keys & {one["loc"][-1] for one in error.errors() if one["type"] in kinds}
    return set()


def _missing(pair: Pair, written: dict[str, object]) -> set[str]:
    """Return the keys of a JSON object that are set, and that its class does not write."""
    value, stored, _, extra = pair
    if extra is not None:  # the class has made its own choice
        return set()
    keys: set[str] = stored.keys() - written.keys() - {KEY}
    if isinstance(value, BaseModel):
        computed = type(value).__pydantic_computed_fields__.items()
        keys -= {one.alias or name for name, one in computed}
    # The list has names, but the keys may be aliases, so those can only be counted.
    unset = {name for name in listed_names(stored) if key_of(value, name) not in stored}
    keys -= listed_names(stored)
    return keys if len(keys) > len(unset) else set()
