"""Builds the statements of each release from its folder in migrations/releases.

Upgrade N runs up.sql of N and installs the definitions of N. Downgrade N runs down.sql of N and
installs the definitions of N-1. sql/README.md has the rules.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from functools import cache
from importlib import resources
from importlib.resources.abc import Traversable
from itertools import groupby, pairwise, takewhile
from typing import NamedTuple

from . import _definitions, _objects
from ._definitions import Definitions, Key, in_creation_order
from ._split import split

BASE = "base"
"""The state before the first release: no schema."""

FIRST = "0001"

TABLES = "tables.sql"
"""The file with the tables and types of the newest release."""

FINISH = "do $$ begin perform _finish_release(); end $$;"
"""Applies the recorded capabilities to the new functions, and records their hashes."""

# The release that was installed when the transaction began; see prelude.sql.
_COMMITTED = "current_setting('pgq_install.committed')"

# In up.sql and down.sql, this line precedes the statements that run after the definitions.
_AFTER_DEFINITIONS = "-- After the definitions."

# In down.sql, this line precedes the statements that drop what running calls still need.
_AT_NEXT_DOWNGRADE = "-- At the next downgrade."

_NAMES_A_FUNCTION = re.compile(
    r"(?P<command>(?:--.*\n\s*)*(?:comment on|drop) function )(?P<name>\w+)(?=[\s;])"
)


class Step(NamedTuple):
    """An upgrade or downgrade by one release."""

    start: str
    end: str
    statements: list[str]


@cache
def path() -> list[str]:
    """Return the releases of this package in order, starting with `base`."""
    folders = (entry.name for entry in _folder().iterdir())
    return [BASE, *sorted(name for name in folders if re.fullmatch(r"\d{4}", name))]


def after(release: str) -> str:
    """Return the next release, or the same one if it is the newest."""
    return path()[min(path().index(release) + 1, len(path()) - 1)]


def steps(start: str, end: str) -> Iterator[Step]:
    """Yield the steps from one release to another."""
    here, there = path().index(start), path().index(end)
    for old, new in pairwise(path()[here : there + 1]):
        yield Step(old, new, upgrade(new, first_step=old == start))
    for new, old in pairwise(path()[there : here + 1][::-1]):
        yield Step(new, old, downgrade(new, removing=end == BASE, first_step=new == start))


def direct_installation() -> str:
    """Return one statement that installs the newest release without passing through the others."""
    tables = read(TABLES)
    created = _definitions.parse("\n".join(tables))
    rest = {key: text for key, text in _with_retired(path()[-1]).items() if key not in created}
    return "\n\n".join((
        "do $release$",
        "declare check_bodies constant text := current_setting('check_function_bodies');",
        "begin",
        "set local check_function_bodies = off;",
        *tables,
        *(rest[key] for key in in_creation_order(rest)),
        *(text for key, text in rest.items() if key.kind == "comment"),
        "perform set_config('check_function_bodies', check_bodies, true);",
        FINISH,
        "end $release$;",
    ))  # fmt: skip


def announce(start: str, end: str) -> Iterator[str]:
    """Yield the statements that tell each step about the whole migration."""
    if start != end:
        yield f"set local pgq_install.target = '{end}';"
    yield from combine_locks(start, end)


def combine_locks(start: str, end: str) -> Iterator[str]:
    """Yield a statement that makes the first step of a migration take the locks of all its steps.

    A later step cannot release the locks of an earlier one. It could therefore wait for a call that
    waits for one of those locks, while all other calls queue behind both.
    """
    here, there = path().index(start), path().index(end)
    files = [f"{release}/up.sql" for release in path()[here + 1 : there + 1]]
    files += [f"{release}/down.sql" for release in path()[there + 1 : here + 1]]
    locks = [lock for file in files for lock in locks_in("".join(read(file)))]
    if len(files) > 1 and BASE not in (start, end):
        relations = [relation for relation, _ in locks]
        locks.sort(key=lambda lock: relations.index(lock[0]))
        array = ", ".join(f"{{{relation}, {mode}}}" for relation, mode in dict.fromkeys(locks))
        yield f"set local pgq_install.locks = '{{{array}}}';"


def locks_in(script: str) -> list[tuple[str, str]]:
    """Return the relations and modes that a script passes to _lock_for_migration."""
    arrays = re.findall(r"_lock_for_migration\('([^']*)'", script)
    return re.findall(r"\{(\w+), ([\w ]+)\}", "".join(arrays))


def upgrade(release: str, *, first_step: bool = True) -> list[str]:
    """Return the statements that lead to a release from the one before it.

    `first_step=False` omits statements that only the first step of a migration would run.
    """
    changes = (*_install(before(release), release, _restored(first_step)), *_drop_retired(release))
    return [_online(read(f"{release}/up.sql"), changes, release)]


def upgrade_of_changes(release: str) -> list[str]:
    """Like `upgrade`, but leave the unchanged definitions alone, and warn of edited ones."""
    start = before(release)
    changes = (*_install(start, release, restored=()), *_drop_retired(release))
    return [
        *read("reject_rename.sql"),
        *read("find_edits.sql"),
        _online(read(f"{release}/up.sql"), changes, release),
        *read("keep_edits.sql"),
    ]


def downgrade(release: str, *, removing: bool = False, first_step: bool = True) -> list[str]:
    """Return the statements that lead from a release to the one before it.

    `removing` means that the downgrade continues to `base`. down.sql reads it as a setting, and
    then accepts data that the older release could not use. `first_step` is as for `upgrade`.
    """
    script, keeps, _ = _text(f"{release}/down.sql").partition(_AT_NEXT_DOWNGRADE)
    tables = (*(drop_kept(after(release)) if after(release) != release else ()), *split(script))
    if release == FIRST:
        return [
            *read("count_jobs.sql"),
            *read("reject_jobs.sql"),
            *(_with_signature(one, definitions(FIRST)) for one in tables),
        ]
    tables = (f"set local pgq_install.removing = {'on' if removing else 'off'};", *tables)
    previous = before(release)
    kept = {*definitions(previous), *(_private_functions(release) if keeps else ())}
    changes = (*_install(release, previous, _restored(first_step)), *_drop(release, kept))
    return [_online(tables, changes, previous)]


def drop_kept(release: str) -> list[str]:
    """Return the statements that drop what the downgrade from a release kept for running calls."""
    _, keeps, script = _text(f"{release}/down.sql").partition(_AT_NEXT_DOWNGRADE)
    if not keeps:
        return []
    added = _private_functions(release) - definitions(before(release)).keys()
    # The script drops a trigger function itself, after the trigger that depends on it.
    added = {key for key in added if "returns trigger" not in definitions(release)[key]}
    return [*_drop(release, definitions(release).keys() - added), *split(script)]


def _private_functions(release: str) -> set[Key]:
    return {key for key in definitions(release) if key.kind == "function" and key.name[0] == "_"}


@cache
def definitions(release: str) -> Definitions:
    """Return all functions, views and comments of a release."""
    if release == BASE:
        return {}
    return _definitions.load(_folder().joinpath(release), definitions(before(release)))


def retired(release: str) -> Definitions:
    """Return the functions, with comments, that a release has only for calls of the one before."""
    return _definitions.retired(release, definitions(before(release)), definitions(release))


def _with_retired(release: str) -> Definitions:
    return {} if release == BASE else definitions(release) | retired(release)


def functions(release: str) -> set[str]:
    """Return the signatures of the functions that a release installs."""
    return _objects.functions(_with_retired(release))


def added_relations(release: str) -> _objects.Relations:
    """Return the tables, views, sequences and types that a release adds."""
    found = _objects.relations(read(f"{release}/up.sql"), definitions(release))
    earlier = definitions(before(release))
    return {name: text for name, text in found.items() if Key("view", name) not in earlier}


def _restored(first_step: bool) -> tuple[str, ...]:
    """Return the kinds of unchanged definitions that a step restores.

    The first step of a migration replaces the unchanged functions. That restores a function that
    was edited or dropped, before _finish_release records its hash as correct, and it pins the
    search_path again. An unchanged view is only created if it is missing, because replacing it
    would block its readers.
    """
    return ("view", "function") if first_step else ("view",)


def _install(start: str, end: str, restored: Collection[str]) -> Iterator[str]:
    """Yield the statements that replace the definitions of one release with a neighbour's."""
    complete = _definitions.is_complete(_folder().joinpath(max(start, end, key=path().index)))
    old, new = {} if complete else _with_retired(start), _with_retired(end)
    statements: dict[Key, list[str]] = defaultdict(list)
    for key in sorted(new, key=lambda key: key.kind == "comment"):
        statements[key.subject].append(_with_signature(new[key], new))
    replaced = {key for key in new if key.kind != "comment" and new[key] != old.get(key)}

    def condition_of(key: Key) -> str | None:
        if key in replaced:
            return None
        if key.kind == "view":
            return f"to_regclass('{key.name}') is null"
        return f"{_COMMITTED} = '{start}'"

    keys = (key for key in in_creation_order(new) if key in replaced or key.kind in restored)
    # Neighbours share one IF, because PL/pgSQL counts the lines of the block again for each IF.
    for condition, neighbours in groupby(keys, key=condition_of):
        texts = [text for key in neighbours for text in statements[key]]
        yield from texts if condition is None else [_when(condition, texts)]
    for key in new:
        if key.subject not in replaced and new[key] != old.get(key):
            yield _with_signature(new[key], new)


def _with_signature(statement: str, known: Definitions) -> str:
    """Add the argument types to a COMMENT or DROP, because an application can overload a name."""
    found = _NAMES_A_FUNCTION.match(statement)
    if found is None or (definition := known.get(Key("function", found["name"]))) is None:
        return statement
    return f"{found['command']}{_objects.signature(definition)}{statement[found.end() :]}"


def _drop_retired(release: str) -> Iterator[str]:
    """Yield the statements that drop the functions and views that only older releases have.

    They cover all older releases, because the packages up to 0.12 left the functions of skipped
    releases in place.
    """
    for older in path()[1 : path().index(release)]:
        later = path()[path().index(older) + 1 : path().index(release) + 1]
        kept = {key for each in later for key in definitions(each)} | retired(release).keys()
        yield from _drop(older, kept)


def _drop(release: str, kept: Collection[Key]) -> Iterator[str]:
    """Yield the statements that drop the functions and views of a release, except `kept`."""
    texts = definitions(release)
    keys = [key for key in reversed(in_creation_order(texts)) if key not in kept]
    for kind, group in groupby(keys, key=lambda key: key.kind):
        names = (key.name if kind == "view" else _objects.signature(texts[key]) for key in group)
        yield f"drop {kind} if exists\n  " + ",\n  ".join(names) + ";"


def _when(condition: str, statements: Iterable[str]) -> str:
    return "\n".join((f"if {condition} then", *statements, "end if;"))


def _online(tables: tuple[str, ...], changes: tuple[str, ...], end: str) -> str:
    """Return one statement that takes a schema to release `end` while it is in use.

    With separate statements, the locks would be held for several hundred network round trips.
    """
    first = list(takewhile(lambda statement: _AFTER_DEFINITIONS not in statement, tables))
    return "\n\n".join((
        "do $release$",
        "declare check_bodies constant text := current_setting('check_function_bodies');",
        "  messages constant text := current_setting('client_min_messages');",
        "begin",
        *read("lock.sql"),
        *first,
        "set local check_function_bodies = off;",
        "set local client_min_messages = warning;",  # `drop if exists` reports each absent name
        *changes,
        "perform set_config('client_min_messages', messages, true);",
        "perform set_config('check_function_bodies', check_bodies, true);",
        *tables[len(first) :],
        "drop function _lock_for_migration;",
        "set local pgq_install.former_name = '';",  # the functions now have the current path
        # Releases before 0007 would revoke an application's privileges, so only the last step runs.
        _when(
            f"current_setting('pgq_install.target') in ('', '{end}')",
            read("finish_0001.sql") if end == FIRST else [FINISH],
        ),
        "end $release$;",
    ))  # fmt: skip


def before(release: str) -> str:
    """Return the previous release, which is `base` for the first."""
    return path()[path().index(release) - 1]


@cache
def read(path: str) -> tuple[str, ...]:
    """Return the statements of a file in migrations/releases."""
    return tuple(split(_text(path)))


def _text(path: str) -> str:
    return _folder().joinpath(path).read_text("utf-8")


def _folder() -> Traversable:
    return resources.files("pgq_sql._migrations.releases")
