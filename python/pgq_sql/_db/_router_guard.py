"""Rejects a call in the caller's transaction on a router, where a rollback would not undo it."""

from __future__ import annotations

from psycopg import sql

from ..errors import ROUTER_REJECTION

IS_ROUTER = "select pg_catalog.to_regproc(%(marker)s::text) is not null"

# The server evaluates the condition once, before the call. On a router the cast fails, and its
# message contains ROUTER_REJECTION. This needs no round trip.
GUARD = (
    f" where ('{ROUTER_REJECTION}' || pg_catalog.to_regproc(%(marker)s::text)::text)::boolean"
    " is null"
).encode()


def marker(schema: str) -> str:
    """Return the qualified name of a function that only a router has."""
    return sql.Identifier(schema, "queue_shard").as_string(None)
