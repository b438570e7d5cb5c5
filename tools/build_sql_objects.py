"""Generate the SQL functions that list the queue's objects, from the sources and the releases.

A release stores each changed function whole. The long list of the early releases is therefore a
function of its own, which never changes, and _own_objects adds the later names to it.
"""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

import build_sql
from pgq_sql._schema import _definitions, _objects, _releases, _shared_schema
from pgq_sql._schema._split import split

FOLDER = build_sql.ROOT / "sql/generated"

LAST_EARLY_RELEASE = "0008"
"""Do not raise this. Packages from 0.8 on read the names of later releases from the source of
_own_objects (see _schema/_entities.py), so those names cannot move to another function."""

EARLY_OBJECTS = """\
-- _early_objects: returns the part of _own_objects that the releases up to {release} install.
--
-- Notes:  `make sql` generates this file. Do not edit it.
create or replace function _early_objects()
returns table (kind text, name text)
language plpgsql
immutable
rows 1000
set search_path from current
as $$
begin
{queries}
end
$$;
"""

OWN_OBJECTS = """\
-- _own_objects: returns the signature of each function, and the name of each table, view, sequence
-- and type, that this release or an earlier one installs.
--
-- Notes:  `make sql` generates this file. Do not edit it. A signature is written as regprocedure
--         prints it, without quotes. A migration can leave objects of earlier releases in place.
--         The names of the releases up to {release} are in _early_objects.sql.
create or replace function _own_objects()
returns table (kind text, name text)
language plpgsql
immutable
rows 1000
set search_path from current
as $$
begin
  return query select o.kind, o.name from _early_objects() o;
{queries}
end
$$;
"""

Names = dict[str, set[str]]
"""The names of objects, by kind."""


def build() -> dict[Path, str]:
    """Return the source of each function, by its path."""
    early = {
        "function": _shared_schema.own_functions(LAST_EARLY_RELEASE),
        "relation": _shared_schema.own_relations(LAST_EARLY_RELEASE),
    }
    later = {kind: names - early[kind] for kind, names in _all_names().items()}
    return {
        FOLDER / "_early_objects.sql": _source(EARLY_OBJECTS, early),
        FOLDER / "_own_objects.sql": _source(OWN_OBJECTS, later),
    }


def _all_names() -> Names:
    sources = build_sql.sources(build_sql.ROOT)
    definitions = _definitions.parse("\n".join(source.text for source in sources))
    functions = _objects.functions(definitions) | build_sql.earlier_functions(build_sql.ROOT)
    tables = "\n".join(source.text for source in sources if source.section in build_sql.TABLES)
    relations = _shared_schema.own_relations(_releases.path()[-2])
    relations |= _objects.relations(split(tables), definitions).keys()
    return {"function": functions, "relation": relations}


def _source(template: str, listed: Names) -> str:
    queries = (
        f"  return query select '{kind}', unnest(array[\n{_elements(names)}]);"
        for kind, names in listed.items()
        if names  # PostgreSQL cannot determine the type of an empty array.
    )
    return template.format(release=LAST_EARLY_RELEASE, queries="\n".join(queries))


def _elements(names: Iterable[str]) -> str:
    # Packages read one name from each line, so a long signature is not wrapped.
    return ",\n".join(f"    '{name}'" for name in sorted(names))


if __name__ == "__main__":
    for path, text in build().items():
        path.write_text(text, "utf-8")
