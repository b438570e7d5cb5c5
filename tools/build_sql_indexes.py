"""Generate the SQL function _expected_indexes from the indexes that sql/tables declares."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
TARGET = ROOT / "sql/generated/_expected_indexes.sql"

INDEX = re.compile(r"create (unique )?index (\w+) on (\w+) ([^;]+);")
TABLE_KEY = re.compile(r"primary key (\([^)]+\))")
COLUMN_KEY = re.compile(r"(\w+) [^,(]+ primary key")

TEMPLATE = """\
-- _expected_indexes: returns the indexes and primary keys that the release declares.
--
-- Notes:  `make sql` generates this file from sql/tables. Do not edit it. The primary key of a
--         partitioned table stands for one key on each of its partitions.
create or replace function _expected_indexes()
returns table (index_name text, table_name text, kind text, definition text)
language sql
immutable
set search_path from current
as $$
  values
{}
$$;
"""


def declared(path: Path) -> Iterator[tuple[str, str, str, str]]:
    """Yield the name, table, kind and definition of each index in the file of a table."""
    text = " ".join(re.sub(r"--.*|comment on (?s:.*?)';\n", "", path.read_text("utf-8")).split())
    if key := TABLE_KEY.search(text):
        yield f"{path.stem}_pkey", path.stem, "primary", key[1]
    elif key := COLUMN_KEY.search(text):
        yield f"{path.stem}_pkey", path.stem, "primary", f"({key[1]})"
    for unique, name, table, definition in INDEX.findall(text):
        yield name, table, "unique" if unique else "plain", definition.replace("( ", "(")


def build() -> str:
    """Return the source of the function."""
    rows = []
    for path in sorted((ROOT / "sql/tables").glob("*.sql")):
        for name, table, kind, definition in declared(path):
            # SQL joins string constants that a line break separates.
            parts = textwrap.wrap(definition, 80, drop_whitespace=False)
            quoted = "\n".join("      '" + part.replace("'", "''") + "'" for part in parts)
            rows.append(f"    ('{name}', '{table}', '{kind}',\n{quoted})")
    return TEMPLATE.format(",\n".join(rows))


if __name__ == "__main__":
    TARGET.write_text(build(), "utf-8")
