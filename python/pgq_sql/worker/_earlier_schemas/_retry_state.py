"""Finds out whether a job's retry state is available, which it is not before schema 0007."""

from __future__ import annotations

from weakref import WeakSet

from psycopg.errors import UndefinedFunction

from ..._db._statements import Values
from ...client._internal import Database, Row
from ...errors import NotAllowed, VersionMismatch

_FUNCTIONS = ("get_progress", "get_retry_state", "save_retry_state")

# A call that fails would abort a test's transaction, and write an error to the server's log.
_COUNT_CALLABLE = """\
select callable.n from (
  select pg_catalog.count(distinct p.proname) as n
  from pg_catalog.pg_proc p join pg_catalog.pg_namespace n on n.oid = p.pronamespace
  where n.nspname = %(schema)s::text
    and p.proname = any (pg_catalog.string_to_array(%(functions)s::text, ' ')::name[])
    and pg_catalog.has_function_privilege(p.oid, 'execute')
) callable"""

# The connection sources that have the functions. Each job has its own copy of the `Database`.
# Their absence is not remembered: after an upgrade, another worker may save a state at once.
_with_functions: WeakSet[object] = WeakSet()


def select_retry_state(database: Database, query: str, values: Values) -> list[Row] | None:
    """Run a query that reads a retry state. Return None if the schema or role lacks a function."""
    may_fail = database.current is None  # otherwise a failed query could abort a test's transaction
    if may_fail and database.source in _with_functions:
        try:
            return database.select(None, query, values)
        except (VersionMismatch, UndefinedFunction, NotAllowed):
            _with_functions.discard(database.source)  # a downgrade or a revoked privilege
    names: Values = {"schema": database.schema, "functions": " ".join(_FUNCTIONS)}
    if database.select(None, _COUNT_CALLABLE, names) != [(len(_FUNCTIONS),)]:
        return None
    if may_fail:
        _with_functions.add(database.source)
    return database.select(None, query, values)
