"""Hides the queue's functions, views, triggers and grants, which alembic_utils compares."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import Any

from ._search_path import QUEUE_SCHEMAS
from ._shared_schema import own_functions, own_relations

# `listed` is the name in _own_objects that decides whether an object is the queue's: that of a
# trigger's function, of a partition's root, or of the object itself.
_OBJECTS = f"""
    select o.kind, n.nspname || '.' || o.name, n.nspname || '.' || o.on_table,
      replace(replace(o.listed, quote_ident(n.nspname) || '.', ''), '"', '')
    from pg_catalog.pg_namespace n, lateral (
      select 'function', proname || '(' || pg_get_function_arguments(oid) || ')', null::name,
        oid::regprocedure::text
      from pg_catalog.pg_proc where pronamespace = n.oid
      union all
      select 'trigger', t.tgname, c.relname, t.tgfoid::regprocedure::text
      from pg_catalog.pg_trigger t
      join pg_catalog.pg_class c on c.oid = t.tgrelid
      where c.relnamespace = n.oid
      union all
      select 'relation', c.relname, null,
        coalesce(pg_partition_root(c.oid), i.inhparent, c.oid)::regclass::text
      from pg_catalog.pg_class c
      left join pg_catalog.pg_inherits i on i.inhrelid = c.oid
      where c.relnamespace = n.oid) o (kind, name, on_table, listed)
    where n.oid in ({QUEUE_SCHEMAS})"""  # noqa: S608

# The schema can be newer than the package. Unlike a call, reading the source needs no privilege.
_INSTALLED_NAMES = f"""
    select (regexp_matches(prosrc, '^ +''(.+)''', 'gn'))[1] from pg_catalog.pg_proc
    where proname = '_own_objects' and pronamespace in ({QUEUE_SCHEMAS})"""  # noqa: S608

_KINDS = {
    "function": "function",
    "trigger": "trigger",
    "view": "relation",
    "grant_table": "relation",
}


def exclude(connection: Any, own_filter: Callable[..., bool] | None) -> Callable[..., bool]:
    """Return an `include_object` that rejects the queue's objects, and then calls `own_filter`."""

    @cache
    def objects() -> set[tuple[str, str, str | None]]:
        own = own_functions() | own_relations()
        own.update(connection.exec_driver_sql(_INSTALLED_NAMES).scalars())
        return {
            (kind, _normalized(name), table)
            for kind, name, on_table, listed in connection.exec_driver_sql(_OBJECTS)
            if listed in own
            for table in (None, on_table and _normalized(on_table))
        }

    def include(entity: Any, name: str, type_: str, reflected: bool, compare_to: object) -> bool:
        if reflected and type_ in _KINDS:
            target = f"{entity.schema}.{entity.table}" if type_ == "grant_table" else name
            key = _KINDS[type_], _normalized(target), getattr(entity, "on_entity", None)
            if key in objects():
                return False
        return own_filter is None or own_filter(entity, name, type_, reflected, compare_to)

    return include


def _normalized(name: str) -> str:
    """Return a name as alembic_utils writes it."""
    return " ".join(name.replace('"', "").split())
