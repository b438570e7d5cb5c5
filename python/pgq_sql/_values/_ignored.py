"""Finds the stored fields that a model, dataclass or TypedDict ignores.

Pydantic does not report them, and a second validation would repeat the application's validators.
A finder therefore compares the JSON value with the names in the type's core schema. It skips each
part whose schema it does not know, such as a validator that may read any key of its input.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import chain, repeat
from typing import Any, TypeAlias

from pydantic_core import to_jsonable_python

from . import _unset

Schema: TypeAlias = Mapping[str, Any]
Paths: TypeAlias = dict[str, bool]
"""The path of each ignored field, and whether the producer may have set that field.

A path, such as `.lines.*.price`, has `*` for an index or a mapping's key, which is a value.
"""
Finder: TypeAlias = Callable[[Any], Paths | None]
"""Returns the ignored fields, or None if the JSON value is of another type."""

_SCALARS = frozenset(
    {"none", "bool", "int", "float", "decimal", "str", "bytes", "uuid", "literal", "enum"}
    | {"date", "time", "datetime", "timedelta"}
)


def finder(schema: Schema) -> Finder | None:
    """Return the finder for a core schema, or None if it has no fields to check."""
    try:
        return _Builder().build(schema)
    except Exception:  # a schema of an unexpected form must not disable the task
        return None


def add_paths(found: Paths, prefix: str, paths: Paths) -> None:
    """Add the paths of a part. A field counts as set if any item of a collection has set it."""
    for path, is_set in paths.items():
        found[prefix + path] = is_set or found.get(prefix + path, False)


class _Builder:
    def __init__(self) -> None:
        self._definitions: dict[str, Schema] = {}
        self._built: dict[str, Finder | None] = {}

    def build(self, schema: Schema) -> Finder | None:
        found = None
        match schema:
            case {"type": "json-or-python", "json_schema": inner}:
                # An abstract collection has a serializer, which only converts its class.
                found = self.build(inner)
            case {"serialization": {"function": _}} | {"custom_init": True}:
                pass  # the application's code may write or read other keys
            case {"type": "model" | "dataclass" | "typed-dict"}:
                found = self._class(schema)
            case {"type": "default" | "nullable" | "function-after", "schema": inner}:
                found = self.build(inner)
            case {"type": "list" | "set" | "frozenset", "items_schema": inner}:
                found = (item := self.build(inner)) and _collection(list, [item])
            case {"type": "dict", "values_schema": inner}:
                found = (item := self.build(inner)) and _collection(dict, [item])
            case {"type": "tuple", "items_schema": inner}:
                items = [self.build(one) for one in inner]
                found = _collection(list, items) if any(items) else None
            case {"type": "union", "choices": choices}:
                found = self._union([one[0] if isinstance(one, tuple) else one for one in choices])
            case {"type": "tagged-union", "choices": choices, "discriminator": str() | list()}:
                found = self._union(list(choices.values()))
            case {"type": "definitions", "definitions": definitions, "schema": inner}:
                self._definitions.update({one["ref"]: one for one in definitions})
                found = self.build(inner)
            case {"type": "definition-ref", "schema_ref": name}:
                found = self._definition(name)
        return found

    def _definition(self, name: str) -> Finder | None:
        if name not in self._built:
            # A recursive type needs its own finder before that exists.
            self._built[name] = lambda data: find(data) if (find := self._built[name]) else {}
            self._built[name] = self.build(self._definitions[name])
        return self._built[name]

    def _union(self, choices: Sequence[Schema]) -> Finder | None:
        built = [self.build(one) for one in choices if one["type"] not in _SCALARS]
        finders = [one for one in built if one]
        if not finders or None in built:
            return None  # a choice such as `dict` may have read all keys

        def find(data: object) -> Paths | None:
            # Pydantic may have taken any choice that fits, so all of them must ignore the field.
            fitting = [paths for one in finders if (paths := one(data)) is not None]
            if not fitting:
                return None
            common = set(fitting[0]).intersection(*fitting)
            return {path: all(one[path] for one in fitting) for path in common}

        return find

    def _class(self, schema: Schema) -> Finder | None:
        body = schema.get("schema", schema)  # a TypedDict has no inner schema
        if schema.get("root_model"):
            return self.build(body)
        if (fields := body.get("fields")) is None:
            return None  # a validator comes first
        if isinstance(fields, list):
            fields = {one["name"]: one for one in fields}
        read = [key for name, one in fields.items() for key in set(_input_keys(name, one))]
        names = {*fields, *schema.get("fields", ())}
        known = {_unset.KEY, *read, *names.difference(fields)}
        config = schema.get("config", {})
        # Otherwise a field that has gained an alias ignores the value stored under its name.
        if config.get("validate_by_name") or config.get("populate_by_name"):
            known.update(fields)
        known.update(one.get("serialization_alias", name) for name, one in fields.items())
        for one in body.get("computed_fields", ()):
            known.update((one["property_name"], one.get("alias")))
        nested, tags = {}, {}
        for name, one in fields.items():
            key = one.get("validation_alias", name)
            # If several fields read one object, each may use a different part of it.
            if isinstance(key, str) and read.count(key) == 1:
                if find := self.build(one["schema"]):
                    nested[key] = find
                elif expected := _literal_values(one["schema"]):
                    tags[key] = expected
        extra = body.get("extra_behavior") or config.get("extra_fields_behavior")
        return _object(None if extra == "allow" else known, names, nested, tags)


def _input_keys(name: str, field: Schema) -> Iterator[str]:
    """Yield the keys that a field reads. Its alias is a key, a path or a list of paths."""
    match field.get("validation_alias", name):
        case str(key) | [str(key), *_]:
            yield key
        case paths:
            yield from (path[0] for path in paths)


def _literal_values(schema: Schema) -> list[object]:
    """Return the JSON values of a `Literal` field, which distinguish the classes of a union."""
    inner = schema["schema"] if schema["type"] == "default" else schema
    expected = inner["expected"] if inner["type"] == "literal" else []
    return [to_jsonable_python(one) for one in expected]


def _object(
    known: set[str] | None,
    names: set[str],
    nested: Mapping[str, Finder],
    tags: Mapping[str, list[object]],
) -> Finder:
    """Return the finder for a class that reads the `known` keys, or for None all keys.

    `names` are the Python names of its fields.
    """

    def find(data: object) -> Paths | None:
        if not isinstance(data, dict):
            return None
        for key, expected in tags.items():
            if key in data and data[key] not in expected:
                return None
        found: Paths = {}
        if known is not None and not known.issuperset(data):
            unknown, unset = data.keys() - known, _unset.listed_names(data) - names - known
            # The keys are aliases but the list has names, so their numbers are compared too.
            found = {f".{key}": key not in unset and len(unknown) > len(unset) for key in unknown}
        for key, find_nested in nested.items():
            if paths := find_nested(data.get(key)):
                add_paths(found, f".{key}", paths)
        return found

    return find


def _collection(kind: type[Any], items: Sequence[Finder | None]) -> Finder:
    """Return the finder for a list or dict. The last of `items` applies to all further values."""

    def find(data: object) -> Paths | None:
        if not isinstance(data, kind):
            return None
        found: Paths = {}
        values = data.values() if kind is dict else data
        for value, find_item in zip(values, chain(items, repeat(items[-1])), strict=False):
            if find_item and (paths := find_item(value)):
                add_paths(found, ".*", paths)
        return found

    return find
