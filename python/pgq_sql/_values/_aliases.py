"""Finds the other keys from which pydantic reads a field, such as its name before a renaming."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from types import MappingProxyType
from typing import Any, TypeAlias

from pydantic import AliasPath, TypeAdapter
from pydantic_core import PydanticUndefined

Aliases: TypeAlias = Mapping[tuple[type, str], Sequence[AliasPath]]
"""For a class and the name of a field, its aliases. The class of a TypedDict is `dict`."""

NO_ALIASES: Aliases = MappingProxyType({})


def aliases_of(adapter: TypeAdapter[Any]) -> Aliases:
    """Return the validation aliases of all classes in an annotation.

    Only the core schema has those of a TypedDict or a plain dataclass, which can also come from the
    `alias_generator` of an enclosing model.
    """
    found: dict[tuple[type, str], list[AliasPath]] = {}
    for owner, name, field in _fields(adapter.core_schema, dict):
        if alias := field.get("validation_alias"):
            # It is a key, a path, or a list of paths.
            path = [alias] if isinstance(alias, str) else alias
            paths = path if isinstance(path[0], list) else [path]
            found.setdefault((owner, name), []).extend(AliasPath(*one) for one in paths)
    return found


def read_alias(aliases: Aliases, owner: type, name: str, data: Any, default: object) -> object:
    """Return the part of a JSON object under the first alias of a field that it has."""
    for path in aliases.get((owner, name), ()):
        if (part := path.search_dict_for_path(data)) is not PydanticUndefined:
            return part
    return default


def _fields(schema: Any, owner: type) -> Iterator[tuple[type, str, Any]]:
    """Yield the class, the name and the schema of each field within a core schema."""
    if isinstance(schema, dict):
        kind = schema.get("type")
        if kind in ("model", "dataclass"):
            owner = schema["cls"]
        elif kind == "dataclass-args":
            yield from ((owner, field["name"], field) for field in schema["fields"])
        elif kind == "model-fields":
            yield from ((owner, name, field) for name, field in schema["fields"].items())
        elif kind == "typed-dict":
            yield from ((dict, name, field) for name, field in schema["fields"].items())
        for key, part in schema.items():
            # These have the application's values, unless `schema` maps names to schemas.
            if not (isinstance(kind, str) and key in ("default", "metadata", "expected")):
                yield from _fields(part, owner)
    elif isinstance(schema, list | tuple):
        for part in schema:
            yield from _fields(part, owner)
