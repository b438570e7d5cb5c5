"""Finds out whether a job's retry state is available, which it is not before schema 0007."""

from __future__ import annotations

from ...client import AsyncClient, Client
from ...client._internal import database_of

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


def has_retry_state(client: Client | AsyncClient) -> bool:
    """Return whether the schema has the functions, and the role may call them."""
    names: dict[str, object] = {"schema": client.schema, "functions": " ".join(_FUNCTIONS)}
    return database_of(client).select(None, _COUNT_CALLABLE, names) == [(len(_FUNCTIONS),)]
