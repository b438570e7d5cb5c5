"""The functions, views and comments of a release, by name.

A complete release (0001 and 0002) stores all of them. Every later release stores in changes.sql
only those that differ from the release before it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from functools import cache
from importlib.resources.abc import Traversable
from typing import NamedTuple

from ._split import split

CHANGES = "changes.sql"

# The packages of earlier releases installed no retired functions.
_RETIRED_SINCE = "0004"

_STATEMENT = re.compile(
    r"""(?:\s|--[^\n]*\n)*
    (?P<text>
      (?: (?:create(?:\ or\ replace)?|drop)\ (?P<kind>function|view)\ (?P<name>\w+)
        | comment\ on\ (?P<target>\w+\ .*?)\s+is\s )
      .*)""",
    re.VERBOSE | re.DOTALL,
)


class Key(NamedTuple):
    """Identifies a definition: ("function", "ack") or ("comment", "column jobs.queue")."""

    kind: str
    name: str

    @property
    def subject(self) -> Key:
        """The object that the definition belongs to. For a column it has the kind `view`."""
        if self.kind != "comment":
            return self
        kind, name = self.name.split(" ", 1)
        return Key("view" if kind == "column" else kind, name.partition(".")[0])

    @property
    def removal(self) -> str:
        """The statement by which changes.sql records that the definition was removed."""
        if self.kind == "comment":
            return f"comment on {self.name} is null;"
        return f"drop {self.kind} {self.name};"


Definitions = dict[Key, str]


def parse(text: str) -> Definitions:
    """Return the definitions in SQL text, without the comment lines above them.

    Each can replace an installed one, also a trigger function that is created with its table.
    """
    matches = (_STATEMENT.fullmatch(statement) for statement in split(text))
    return {
        Key(found["kind"] or "comment", found["name"] or found["target"]): (
            re.sub("^create function", "create or replace function", found["text"])
        )
        for found in matches
        if found
    }


def is_complete(folder: Traversable) -> bool:
    """Return whether the folder of a release has all its definitions."""
    return folder.joinpath("routines.sql").is_file()


def load(folder: Traversable, previous: Definitions) -> Definitions:
    """Return all definitions of a release, given those of the release before it."""

    def read(name: str) -> Definitions:
        return parse(folder.joinpath(name).read_text("utf-8"))

    if is_complete(folder):
        if not previous:
            return read("up.sql") | read("routines.sql")
        triggers = {key: text for key, text in read("up.sql").items() if "returns trigger" in text}
        return triggers | read("comments.sql") | read("routines.sql")
    return {key: text for key, text in (previous | read(CHANGES)).items() if text != key.removal}


def difference(old: Definitions, new: Definitions) -> Definitions:
    """Return the contents of changes.sql for a release that has `new` and follows `old`."""
    changed = {key: new[key] for key in sorted(new, key=_by_subject) if new[key] != old.get(key)}
    return changed | {key: key.removal for key in sorted(old.keys() - new.keys())}


def retired(release: str, old: Definitions, new: Definitions) -> Definitions:
    """Return the functions of `old` that a release installs although `new` no longer has them.

    Calls that began before the upgrade need them. A new installation has them too, so that its
    dump equals that of an upgraded one.
    """
    if release < _RETIRED_SINCE:
        return {}
    removed = {key for key in old.keys() - new.keys() if key.kind == "function"}
    return {key: text for key, text in old.items() if key.subject in removed}


def _by_subject(key: Key) -> tuple[Key, bool, Key]:
    return key.subject, key.kind == "comment", key


def in_creation_order(definitions: Definitions) -> list[Key]:
    """Return the functions and views, each after those that it needs when it is created.

    A quoted function body needs nothing, because migrations turn off check_function_bodies.
    """
    pending = {key: text for key, text in definitions.items() if key.kind != "comment"}

    def visit(keys: Iterable[Key]) -> Iterator[Key]:
        for key in keys:
            if text := pending.pop(key, None):
                yield from visit(_references(text))
                yield key

    return list(visit(list(pending)))


@cache
def _references(statement: str) -> list[Key]:
    """Return the functions and views that a statement may name outside its quoted parts."""
    code = re.sub(r"--[^\n]*|'[^']*'|\$\w*\$.*", " ", statement, flags=re.DOTALL)
    words = re.findall(r"(\w+)(\(?)", code)
    return [Key("function" if call else "view", name) for name, call in dict.fromkeys(words)]
