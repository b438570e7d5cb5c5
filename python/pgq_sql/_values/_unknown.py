"""Finds the fields that a caller has set, but that the worker's types would ignore."""

from __future__ import annotations

from copy import deepcopy
from inspect import signature
from typing import Any

from pydantic import BaseModel, TypeAdapter, ValidationError
from pydantic_core import to_json

from ._aliases import Aliases
from ._pairs import Pair, key_of, pairs
from ._unset import KEY, listed_names


def unknown_key(
    adapter: TypeAdapter[Any], aliases: Aliases, value: object, data: object, dump: object
) -> str | None:
    """Return a key that `value` has lost of `data`. `dump` is what this process would store."""
    dumped = pairs(value, dump, aliases=aliases)
    written = {id(p.value): p.data for p in dumped if isinstance(p.data, dict)}
    objects = [p for p in pairs(value, data, aliases=aliases) if isinstance(p.data, dict)]
    without: dict[Any, dict[int, object]] = {}  # for a key and a class, its objects without the key
    for p in objects:
        for key in _missing(p, own := written.get(id(p.value), {})):
            rest = {name: one for name, one in p.data.items() if name != key}
            without.setdefault((key, id(type(p.value)), *own), {})[id(p.data)] = rest
    keys, classes = {key for key, *_ in without}, {type(p.value) for p in objects}
    # An alias or a validator may have read such a key, which only pydantic can tell.
    if keys and (custom := [one for one in classes if getattr(one, "__pydantic_custom_init__", 0)]):
        # The argument `extra` has no effect behind a model's own __init__.
        keys.difference_update(*(signature(kind.__init__).parameters for kind in custom))
    elif keys:
        try:
            adapter.validate_json(to_json([data]), extra="forbid")
            return None
        except ValidationError as error:
            kinds = ("extra_forbidden", "unexpected_keyword_argument")
            keys &= {one["loc"][-1] for one in error.errors() if one["type"] in kinds}
    # A key is also read if its removal changes an outcome that is otherwise the same each time.
    for group in sorted(one for one in without if one[0] in keys):
        before, after = _outcome(adapter, data), _outcome(adapter, deepcopy(data, without[group]))
        if before == after or (after and before != _outcome(adapter, data)):
            return str(group[0])
    return None


def _outcome(adapter: TypeAdapter[Any], data: object) -> bytes | None:
    try:
        value = adapter.validate_json(to_json([data]))
        return adapter.dump_json(value, exclude_unset=True, warnings=False, fallback=lambda _: None)
    except Exception:  # the application's validators may raise anything
        return None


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
