"""Pairs each part of a Python value with the same part of its JSON value."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Mapping
from dataclasses import fields, is_dataclass
from itertools import chain, cycle, repeat
from typing import Any, NamedTuple

from pydantic import BaseModel, RootModel

from ._aliases import NO_ALIASES, Aliases, read_alias

COLLECTIONS = (list, tuple, deque, set, frozenset)


class Pair(NamedTuple):
    """A part of a value, and its JSON value."""

    value: Any
    data: Any
    in_set: bool = False
    """A set has the order of its JSON array only in the process that encodes it."""
    extra: str | None = None
    """The setting `extra`. As in pydantic, a class without settings has those of its model."""


def pairs(
    value: Any,
    data: Any,
    in_set: bool = False,
    extra: str | None = None,
    *,
    leaves: bool = True,
    aliases: Aliases = NO_ALIASES,
) -> Iterator[Pair]:
    """Yield the pairs for a value and its parts. Without `leaves`, omit those of JSON scalars.

    Pass `aliases` for a stored value, which another release or producer may have written.
    """
    if isinstance(value, BaseModel):
        extra = value.model_config.get("extra")
    elif is_dataclass(value):
        extra = getattr(value, "__pydantic_config__", {}).get("extra", extra)
    if isinstance(value, RootModel):
        yield from pairs(
            value.__dict__.get("root"), data, in_set, extra, leaves=leaves, aliases=aliases
        )
        return
    yield Pair(value, data, in_set, extra)
    in_set = in_set or isinstance(value, set | frozenset)
    for part, stored in _parts(value, data, aliases):
        if leaves or isinstance(stored, (dict, *COLLECTIONS)):
            yield from pairs(part, stored, in_set, extra, leaves=leaves, aliases=aliases)


def attributes(value: Any) -> dict[str, Any]:
    """Return the fields of a model or dataclass by name."""
    if isinstance(value, BaseModel):
        declared = {name: value.__dict__.get(name) for name in type(value).__pydantic_fields__}
        return declared | (value.__pydantic_extra__ or {})
    return {f.name: getattr(value, f.name, None) for f in fields(value) if f.init or f.compare}


def key_of(value: object, name: str) -> str:
    """Return the key under which a field of a model or dataclass is stored."""
    field = getattr(type(value), "__pydantic_fields__", {}).get(name)
    return getattr(field, "serialization_alias", None) or name


def _parts(value: Any, data: Any, aliases: Aliases) -> Iterator[tuple[object, object]]:
    if isinstance(value, COLLECTIONS) and isinstance(data, COLLECTIONS):
        # Items of an array may have become one member of a set.
        yield from zip(cycle(value) if isinstance(value, set | frozenset) else value, data)  # noqa: B905
    elif isinstance(value, Mapping) and isinstance(data, Mapping):
        # A TypedDict has its own order. Keys that are not strings are in the order of `data`.
        in_order = chain(data.values(), repeat(None))
        for (key, one), by_position in zip(value.items(), in_order, strict=False):
            yield (
                one,
                data[key] if key in data else read_alias(aliases, dict, key, data, by_position),
            )
    elif isinstance(data, dict) and (isinstance(value, BaseModel) or is_dataclass(value)):
        for name, one in attributes(value).items():
            by_key = data.get(key_of(value, name), data.get(name))
            yield one, read_alias(aliases, type(value), name, data, by_key)
