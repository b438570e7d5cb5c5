"""Describe the public SQL objects of an installation or a router, and the defaults of a queue."""

from __future__ import annotations

from typing import Any

import psycopg

from .text import Interface

FUNCTIONS = """
    select proname, pg_get_function_arguments(oid), pg_get_function_result(oid)
    from pg_proc
    where pronamespace = 'pgq_sql'::regnamespace and proname !~ '^_'
    order by 1, 2"""

# Public views, and the composite types that public functions return.
RELATIONS = """
    select case c.relkind when 'v' then 'view' else 'type' end, c.relname,
      array_agg(a.attname || ' ' || format_type(a.atttypid, a.atttypmod) order by a.attnum)
    from pg_class c
    join pg_attribute a on a.attrelid = c.oid and a.attnum > 0 and not a.attisdropped
    where c.relnamespace = 'pgq_sql'::regnamespace and c.relname !~ '^_'
      and (c.relkind = 'v' or c.reltype in (select prorettype from pg_proc where proname !~ '^_'))
    group by 1, 2
    order by 1, 2"""

SETTINGS = """
    select key || ' = ' || value
    from queues q, jsonb_each(to_jsonb(q) - '{queue,created_at}'::text[])
    where queue = 'defaults'
    order by key"""

SESSION = "set local search_path = pgq_sql; set local intervalstyle = postgres"


def describe_sql(conn: psycopg.Connection[Any]) -> Interface:
    """Return the public functions, their result types and the views."""
    found: Interface = {}
    with conn.transaction(force_rollback=True):
        conn.execute(SESSION)
        for name, arguments, result in conn.execute(FUNCTIONS):
            # Overloads share an entry, because a new one can make existing calls ambiguous.
            parts = found.setdefault(f"sql function {name}", [])
            parts += [*filter(None, arguments.split(", ")), f"returns {result}"]
        for kind, name, columns in conn.execute(RELATIONS):
            found[f"sql {kind} {name}"] = columns
    return found


def describe_defaults(conn: psycopg.Connection[Any]) -> Interface:
    """Return the settings of a queue that was created without any."""
    with conn.transaction(force_rollback=True):
        conn.execute(f"{SESSION}; select create_queue('defaults')".encode())
        return {"queue defaults": [setting for (setting,) in conn.execute(SETTINGS)]}
