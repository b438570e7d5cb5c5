"""Generate the SQL function _own_objects from the sources and the earlier releases."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable

import build_sql
from pgq_sql._schema import _definitions, _objects, _releases
from pgq_sql._schema._split import split

TARGET = build_sql.ROOT / "sql/functions/interface/_own_objects.sql"

TEMPLATE = """\
-- _own_objects: returns the signature of each function, and the name of each table, view, sequence
-- and type, that this release or an earlier one installs.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  `make sql` generates this file. Do not edit it. A signature is written as regprocedure
--         prints it, without quotes. A migration can leave objects of earlier releases in place.
create or replace function _own_objects()
returns table (kind text, name text)
language plpgsql
immutable
rows 1000
set search_path from current
as $$
begin
  return query select 'function', unnest(array[
{functions}]);
  return query select 'relation', unnest(array[
{relations}]);
end
$$;
"""


def build() -> str:
    """Return the source of the function."""
    sources = build_sql.sources(build_sql.ROOT)
    definitions = _definitions.parse("\n".join(source.text for source in sources))
    functions = _objects.functions(definitions) | build_sql.earlier_functions(build_sql.ROOT)
    tables = "\n".join(source.text for source in sources if source.section in build_sql.TABLES)
    relations = {_objects.VERSION_TABLE, *_objects.relations(split(tables), definitions)}
    for release in _releases.path()[1:-1]:
        relations |= _releases.added_relations(release).keys()
    return TEMPLATE.format(functions=_elements(functions), relations=_elements(relations))


def _elements(names: Iterable[str]) -> str:
    # SQL joins string constants that a line break separates.
    return ",\n".join(
        "\n".join(f"    '{part}'" for part in textwrap.wrap(name, 90, drop_whitespace=False))
        for name in sorted(names)
    )


if __name__ == "__main__":
    TARGET.write_text(build(), "utf-8")
