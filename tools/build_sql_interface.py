"""Generate python/pgq_sql/_sql_interface/_catalog.py from the catalog of an installed schema."""

from __future__ import annotations

import textwrap
from pathlib import Path
from typing import Any

import psycopg

from pgq_sql._db._launcher import Cluster
from pgq_sql._schema._install import migrate

MODULE = Path(__file__).resolve().parents[1] / "python/pgq_sql/_sql_interface/_catalog.py"

HEAD = '''\
"""The public functions and views of the schema. Generated from sql/ by `make sql`; do not edit."""

from typing import NamedTuple


class Function(NamedTuple):
    """A public function, as the catalog and `_interface()` describe it."""

    release: str
    """The first release that has the function."""
    route: str
    """How a router forwards a call."""
    arguments: dict[str, str]
    """The type of each argument."""
    required: tuple[str, ...]
    """The arguments that have no default."""
    columns: tuple[str, ...]
    """The result columns. There are none if the function returns a single value."""

'''

FUNCTIONS = """
select i.name, i.release, i.route, p.pronargs - p.pronargdefaults,
  array(
    select array[a.name, format_type(a.type, null)]
    from unnest(p.proargnames[1:p.pronargs], p.proargtypes::oid[]) a (name, type)),
  array(
    select a.name from unnest(p.proargnames, p.proargmodes) a (name, mode)
    where a.mode in ('o', 'b', 't'))
  || array(
    select a.attname::text from pg_type t join pg_attribute a on a.attrelid = t.typrelid
    where t.oid = p.prorettype and not a.attisdropped
    order by a.attnum)
from pgq_sql._interface() i
join pg_proc p on p.proname = i.name and p.pronamespace = 'pgq_sql'::regnamespace
where i.name !~ '^_'
order by i.name collate "C"
"""

VIEWS = """select name, route from pgq_sql._interface() where kind = 'view'
    order by name collate "C" """


def render(conn: psycopg.Connection[Any]) -> str:
    """Return the text of the module."""
    functions = []
    for name, release, route, required, arguments, columns in conn.execute(FUNCTIONS):
        types = {
            argument: kind.replace("timestamp with time zone", "timestamptz")
            for argument, kind in arguments
        }
        fields = (release, route, types, tuple(types)[:required], tuple(columns))
        functions.append(_wrapped(f"{name!r}: Function{fields}"))
    views = "".join(_wrapped(f"{name!r}: {route!r}") for name, route in conn.execute(VIEWS))
    return (
        f"{HEAD}\n# fmt: off\nFUNCTIONS = {{\n{''.join(functions)}}}\n\n"
        f'VIEWS = {{\n{views}}}\n"""How a router reads each view."""\n'
    )


def _wrapped(entry: str) -> str:
    """Return an entry of a dict as lines that break only after commas."""
    words = " ".join(f"{part},".replace(" ", "~") for part in entry.replace("'", '"').split(", "))
    text = textwrap.fill(words, 100, initial_indent=" " * 4, subsequent_indent=" " * 8)
    return text.replace("~", " ") + "\n"


def main() -> None:
    """Write the module."""
    with Cluster() as cluster, psycopg.connect(cluster.uri) as conn:
        migrate(cluster.uri)
        text = render(conn)
    if text != MODULE.read_text("utf-8"):
        MODULE.write_text(text, "utf-8")
        print(f"wrote python/pgq_sql/{MODULE.name}")


if __name__ == "__main__":
    main()
