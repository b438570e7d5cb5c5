"""Explains a failed conversion by a field that is stored under one key and read from another."""

from __future__ import annotations

from collections.abc import Iterator, Set
from typing import Any

from ._ignored import Schema, input_keys


def one_way_alias(schema: Schema, stored_keys: Set[str]) -> str | None:
    """Describe the first such field of a core schema that has written one of these keys."""
    for name, field, config in _fields(schema, {}):
        written = field.get("serialization_alias") or name
        read = list(input_keys(name, field))
        if config.get("validate_by_name") or config.get("populate_by_name"):
            read.append(name)
        if written in stored_keys and written not in read:
            kind = "validation_alias" if written == name else "serialization_alias"
            return (
                f"because of its {kind}, the field {name} is stored as {written!r} but read from"
                f" {read[0]!r}. Use alias=, or set"
                f" validation_alias=AliasChoices({read[0]!r}, {written!r})"
            )
    return None


def _fields(part: Any, config: Schema) -> Iterator[tuple[str, Schema, Schema]]:
    """Yield the name and schema of each field, with the configuration of its class."""
    match part:
        case {"type": "model" | "dataclass" | "typed-dict"}:
            config = part.get("config", {})
    match part:
        case {"type": "model-fields" | "typed-dict", "fields": fields}:
            yield from ((name, field, config) for name, field in fields.items())
        case {"type": "dataclass-field", "name": name}:
            yield name, part, config
    if isinstance(part, dict | list | tuple):
        for inner in part.values() if isinstance(part, dict) else part:
            yield from _fields(inner, config)
