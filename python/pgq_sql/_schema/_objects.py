"""Derives from a release's SQL which objects of a schema belong to the queue."""

from __future__ import annotations

import re
from collections.abc import Iterable
from functools import cache

from ._definitions import Definitions, Key

Relations = dict[str, str | None]
"""The comment of each table, view, sequence and composite type, by name."""

VERSION_TABLE = "alembic_version"

_HEAD = re.compile(
    r"function (?P<name>\w+)\s*\((?P<arguments>.*?)\)\s*(?:returns|language)\b", re.DOTALL
)
_ARGUMENT = re.compile(
    r"\s*(?:(?P<mode>inout|out|variadic) )?\w+ (?P<type>.*?)(?:\s+default\b.*)?\s*", re.DOTALL
)
# The spellings that PostgreSQL prints in a signature.
_TYPE_NAMES = {
    "timestamp": "timestamp without time zone",
    "timestamptz": "timestamp with time zone",
}

_CREATE = re.compile(r"create (?:unlogged )?(table|sequence|type)(?: if not exists)? (\w+)")
_IDENTITY = re.compile(r"(\w+) \w+ generated (?:always|by default) as identity")
_LITERAL = re.compile(r"'((?:[^']|'')*)'")


def functions(definitions: Definitions) -> set[str]:
    """Return the signatures of the functions."""
    return {signature(text) for key, text in definitions.items() if key.kind == "function"}


@cache
def signature(definition: str) -> str:
    """Return a function's name and input types as `regprocedure` prints them, without quotes."""
    # Comments, and the strings and lists in default values, can contain commas.
    code = re.sub(r"--[^\n]*|'[^']*'", "", definition.partition("\nas $")[0])
    head = _HEAD.search(code)
    assert head is not None, definition
    listed = re.sub(r"\([^()]*\)", "", head["arguments"])
    types = []
    for text in filter(str.strip, listed.split(",")):
        argument = _ARGUMENT.fullmatch(text)
        assert argument is not None, definition
        if argument["mode"] != "out":
            element, array, _ = argument["type"].partition("[]")
            types.append(_TYPE_NAMES.get(element, element) + array)
    return f"{head['name']}({','.join(types)})"


def relations(statements: Iterable[str], definitions: Definitions) -> Relations:
    """Return the views among the definitions, and the relations that the statements create.

    Partitions with generated names are omitted. They are identified by their parents.
    """
    found = {key.name: _comment(definitions, key) for key in definitions if key.kind == "view"}
    for statement in statements:
        code = re.sub(r"--[^\n]*", "", statement)
        for kind, name in _CREATE.findall(_LITERAL.sub("", code)):
            found[name] = _comment(definitions, Key(kind, name))
            found |= {f"{name}_{column}_seq": None for column in _IDENTITY.findall(code)}
    return found


def _comment(definitions: Definitions, key: Key) -> str | None:
    statement = definitions.get(Key("comment", f"{key.kind} {key.name}"))
    return statement and "".join(_LITERAL.findall(statement)).replace("''", "'")
