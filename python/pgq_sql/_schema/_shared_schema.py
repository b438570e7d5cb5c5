"""Builds the statements that keep a migration away from an application's objects in its schema."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from hashlib import md5
from textwrap import fill

from . import _objects, _releases
from ._objects import VERSION_TABLE, Relations
from ._releases import BASE

LISTS_OWN_OBJECTS = "0007"
"""The first release whose functions leave the privileges on other objects alone."""


def protect(start: str, end: str) -> Iterator[str]:
    """Yield the statements that precede the steps from one release to another."""
    if start == end:
        return
    path = _releases.path()
    here, there = path.index(start), path.index(end)
    # A downgrade also drops what an earlier downgrade has kept of the release after `start`.
    last = there if there > here else path.index(_releases.after(start))
    added_relations: Relations = {}
    for release in path[here + 1 : last + 1]:
        added_relations |= _releases.added_relations(release)
    installed = _releases.functions(start)
    yield from reject_conflicts(
        added=_releases.functions(end) - installed,
        others=own_functions(path[last]) - _releases.functions(end) - installed,
        relations=added_relations,
    )
    if start == BASE:
        yield from _releases.read("first_installation.sql")
    if end != BASE and end < LISTS_OWN_OBJECTS:
        yield _setting("own_functions", _quoted(own_functions(path[last])))
        yield _setting("own_relations", own_relations(path[last]))
        yield from _releases.read("save_grants.sql")


def reject_conflicts(
    *, added: Collection[str], others: Collection[str], relations: Relations
) -> Iterator[str]:
    """Yield the statements that reject a conflict of names; see conflicts.sql."""
    pairs = (
        f"{{{name},{md5((comment or '').encode(), usedforsecurity=False).hexdigest()}}}"
        for name, comment in relations.items()
    )
    yield _setting("added_functions", _quoted(added))
    yield _setting("other_functions", _quoted(others))
    yield _setting("added_relations", pairs)
    yield from _releases.read("conflicts.sql")


def follow_rename() -> Iterator[str]:
    """Yield the statements that make the queue's functions use the schema's new name."""
    yield _setting("own_functions", _quoted(own_functions()))
    yield from _releases.read("follow_rename.sql")


def own_functions(last: str | None = None) -> set[str]:
    """Return the signatures of the functions of all releases, or of those up to `last`."""
    return {signature for release in _up_to(last) for signature in _releases.functions(release)}


def own_relations(last: str | None = None) -> set[str]:
    """Like `own_functions`, for the names of the tables, views, sequences and types."""
    added = (name for release in _up_to(last) for name in _releases.added_relations(release))
    return {VERSION_TABLE, *added}


def own_tables() -> set[str]:
    """Like `own_relations`, but without the views, so that it need not read any function."""
    statements = (one for release in _up_to(None) for one in _releases.read(f"{release}/up.sql"))
    return {VERSION_TABLE, *_objects.relations(statements, definitions={})}


def _up_to(last: str | None) -> list[str]:
    return [release for release in _releases.path()[1:] if last is None or release <= last]


def _quoted(signatures: Iterable[str]) -> Iterator[str]:
    return (f'"{signature}"' for signature in signatures)


def _setting(name: str, elements: Iterable[str]) -> str:
    """Return a statement that sets an array. Lines break only between its elements."""
    # A type such as "double precision" has a space, which ~ hides from the line breaking.
    words = " ".join(f"{element.replace(' ', '~')}," for element in sorted(elements))
    text = fill(words.removesuffix(","), 100, break_long_words=False).replace("~", " ")
    return f"set local pgq_install.{name} = '{{\n{text}}}';"
