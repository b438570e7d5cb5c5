"""Injects pauses and faults into an installed schema without matching its source text.

Prefer a change that names a function (`redefine`, `wrap`) or a table (`trigger`). For a position
inside a function, put the comment `-- test point: <name>` on a line of its own. It marks the next
line for `insert_at` and `replace_at`. Names are unique in the schema, so a point may move to
another function. Injected code refers to arguments as $1, $2, ... and not to local variables.
"""

import re
from collections.abc import Callable
from contextlib import contextmanager
from itertools import count

from psycopg.rows import namedtuple_row

from support.install.upgrade import RETIRED
from support.postgres.servers import ROOT, Connection, wait_for_lock
from support.postgres.sql import Call

Change = Callable[[Connection], None]

BLOCK = "perform pg_advisory_xact_lock(7) where current_setting('test.blocked', true) = 'on';"
"""The statement at which a `blocked_call` waits."""

_FUNCTIONS = """
select proname as name, pronargs as inputs,
  array(
    select a.name from unnest(proargnames, proargmodes) a (name, mode) where a.mode <> 'i'
  ) as outputs,
  pg_get_functiondef(oid) as definition,
  pg_get_function_arguments(oid) as arguments,
  pg_get_function_result(oid) as result,
  case provolatile when 'v' then 'volatile' else 'stable' end as volatility,
  case when prosecdef then 'definer' else 'invoker' end as security
from pg_proc
where pronamespace = 'pgq_sql'::regnamespace
"""
_serial = count()


def inject(conn, *changes):
    """Applies changes in order. Changes to the same function or test point can be combined."""
    for change in changes:
        with conn.transaction():
            conn.execute("set local search_path = pgq_sql, pg_temp")
            change(conn)


def redefine(name, body):
    """Replaces a function's body with PL/pgSQL statements, where ORIGINAL calls the old body."""
    return lambda conn: _redefine(conn, _find_function(conn, name), body)


def wrap(name, *, before="", after=""):
    """Runs statements around each call of a function that does not return a set."""

    def change(conn):
        function = _find_function(conn, name)
        if function.outputs:
            body = f"select * into {', '.join(function.outputs)} from ORIGINAL; {after}"
        elif function.result == "void":
            body = f"perform ORIGINAL; {after}"
        else:
            body = f"declare result {function.result} := ORIGINAL;"
            body += f" begin {after} return result; end;"
        _redefine(conn, function, f"{before} {body}")

    return change


def divide(name, divisor, *constants):
    """Divides the named integer constants of a function, or its result if none is named."""
    if not constants:
        return redefine(name, f"return ORIGINAL / {divisor};")

    def change(conn):
        definition = _find_function(conn, name).definition
        for constant in constants:
            declaration = rf"(\b{constant} constant (?:integer|bigint) :=)([^;]+);"
            definition, found = re.subn(declaration, rf"\1 (\2) / {divisor};", definition)
            if found != 1:
                raise LookupError(f"expected one constant {constant!r} in {name}, found {found}")
        conn.execute(definition)

    return change


def trigger(event, body, *, when="true"):
    """Runs statements in a row trigger. `event` is, for example, "before update on job"."""

    def change(conn):
        name = f"injected_{next(_serial)}"
        # Without the underscore, the router would take the function for a public one.
        conn.execute(f"""
            create function _{name}() returns trigger language plpgsql
            set search_path from current as $$ begin {body} return new; end $$;
            create trigger {name} {event} for each row when ({when}) execute function _{name}()
        """)

    return change


def insert_at(point, code):
    """Inserts code before the line that a test point marks."""
    return lambda conn: _edit(conn, point, lambda match: f"{code}\n{match[0]}")


def replace_at(point, code):
    """Replaces the line that a test point marks."""
    return lambda conn: _edit(conn, point, lambda match: match["marker"] + code)


NO_SWEEP = replace_at("maintenance sweep", "return false;")
"""Stops claims from sweeping. Explicit calls of sweep() still work."""


def no_catalog_checks(conn):
    """A change that makes doctor skip its checks of the catalog, which take most of its time."""
    conn.execute((ROOT / "tests/sql/support/no_catalog_checks.sql").read_bytes())


@contextmanager
def blocked_call(conn, other, query, *params):
    """Runs a query on `other` and holds it at an injected BLOCK until the context exits."""
    other.execute("set test.blocked = 'on'")
    conn.execute("select pg_advisory_lock(7)")
    call = Call(other, query, *params)
    try:
        wait_for_lock(conn, other.info.backend_pid)
        yield call
    finally:
        conn.execute("select pg_advisory_unlock(7)")


def _find_function(conn, name):
    cursor = conn.cursor(row_factory=namedtuple_row)
    found = cursor.execute(_FUNCTIONS + "and proname = %s", [name]).fetchall()
    if len(found) != 1:
        raise LookupError(f"expected one function named {name!r}, found {len(found)}")
    return found[0]


def _redefine(conn, function, body):
    # A new schema discards the plans of all sessions, so it is created only if needed.
    if "ORIGINAL" in body:
        # The copy keeps the function's name because bodies qualify their arguments with it.
        schema = f"injected_{next(_serial)}"
        conn.execute(f"create schema {schema}")
        conn.execute(function.definition.replace("FUNCTION pgq_sql.", f"FUNCTION {schema}.", 1))
        arguments = ", ".join(f"${n + 1}" for n in range(function.inputs))
        body = body.replace("ORIGINAL", f"{schema}.{function.name}({arguments})")
    conn.execute(f"""
        create or replace function {function.name}({function.arguments}) returns {function.result}
        language plpgsql {function.volatility} security {function.security}
        set search_path from current as $$ begin {body} end $$
    """)


def _edit(conn, point, rewrite):
    marker = f"-- test point: {point}\n"
    query = "select pg_get_functiondef(oid) from pg_proc where strpos(prosrc, %s) > 0"
    rows = conn.execute(f"{query} and proname <> all (%s)", [marker, RETIRED])
    source = ";".join(definition for (definition,) in rows)
    edited, found = re.subn(f"(?P<marker>{re.escape(marker)}).*", rewrite, source)
    if found != 1:
        raise LookupError(f"expected one test point named {point!r}, found {found}")
    conn.execute(edited)
