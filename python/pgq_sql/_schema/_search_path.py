"""Finds the queue tables that an application's Alembic could mistake for its own.

The functions take a SQLAlchemy connection. They read only the system catalogs, so they need no
privileges on the queue's schema.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

from ._install import InstallError
from ._shared_schema import own_tables

Table = tuple[str | None, str]
"""The schema and the name of a table."""

ADVICE = (
    "In env.py, replace context.configure(...) with pgq_sql.alembic.configure(context, ...), "
    "or remove the schema from the search_path."
)

# Follows an installation script, which sets pgq_install.schema. It is SQL so that it works offline.
REJECT_HIDDEN_VERSION_TABLE = f"""\
do $$
declare
  target constant text := quote_ident(current_setting('pgq_install.schema'));
begin
  if to_regclass('alembic_version') = to_regclass(target || '.alembic_version') then
    raise exception 'queue schema % is on the search_path and hides the application''s '
      'alembic_version table', target
      using errcode = 'object_not_in_prerequisite_state',
        hint = '{ADVICE} With --sql, set version_table_schema.';
  end if;
end $$;"""

# Every release has this type and this function, whatever the schema is called.
QUEUE_SCHEMAS = """
    select t.typnamespace
    from pg_catalog.pg_type t
    join pg_catalog.pg_proc p on p.pronamespace = t.typnamespace
    where t.typname = 'claimed_job' and p.proname = 'schema_version'"""

_TABLES = f"""
    select n.nspname, c.relname, root.relname, pg_table_is_visible(c.oid),
      n.nspname = current_schema()
    from pg_catalog.pg_class c
    join pg_catalog.pg_namespace n on n.oid = c.relnamespace
    left join pg_catalog.pg_inherits i on i.inhrelid = c.oid
    join pg_catalog.pg_class root
      on root.oid = coalesce(pg_partition_root(c.oid), i.inhparent, c.oid)
    where c.relkind in ('r', 'p') and n.oid in ({QUEUE_SCHEMAS})"""  # noqa: S608

_VERSION_TABLE_SCHEMA = f"""
    select n.nspname
    from unnest(current_schemas(false)) with ordinality path (name, ordinal)
    join pg_catalog.pg_namespace n on n.nspname = path.name
    left join pg_catalog.pg_class c on c.relnamespace = n.oid and c.relname = 'alembic_version'
    where n.oid not in ({QUEUE_SCHEMAS})
    order by c.oid is null, path.ordinal
    limit 1"""  # noqa: S608


def queue_tables(connection: Any, models: Collection[Table] = ()) -> dict[Table, str]:
    """Map each queue table to its schema. `models` are the tables that the application declares.

    A table that is visible in the search_path is also listed as (None, name), as in Alembic.
    """
    tables: dict[Table, str] = {}
    own = own_tables()
    for schema, name, root, visible, is_current in connection.exec_driver_sql(_TABLES):
        # An unqualified CREATE TABLE puts the application's tables into the current schema. In
        # another one, an unknown table without a model may belong to a later release of the queue.
        has_model = (schema, name) in models or (visible and (None, name) in models)
        if root not in own and (is_current or has_model):
            continue
        tables[schema, name] = schema
        if visible:
            tables[None, name] = schema
    return tables


def version_table_schema(connection: Any) -> str:
    """Return the schema that Alembic would use if no queue schema were on the search_path."""
    schema: str | None = connection.exec_driver_sql(_VERSION_TABLE_SCHEMA).scalar()
    if schema is None:
        raise InstallError(
            "the search_path has no schema for the application's alembic_version table",
            hint="Add a schema that is not a queue schema, or set version_table to another name.",
        )
    return schema
