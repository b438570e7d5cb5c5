"""Checks before a worker's first claim that the schema can serve it."""

from __future__ import annotations

from ..._db._router_guard import IS_ROUTER
from ...errors import InvalidState
from ._access import DatabaseAccess


def check_schema(access: DatabaseAccess) -> None:
    """Read the privileges, and raise VersionMismatch unless the schema fits this package."""
    with access.session() as session:
        if session.select(IS_ROUTER, marker=access.database.router_marker) == [(True,)]:
            raise InvalidState(
                "a worker must connect to its shard, not to a router",
                hint="Pass find_shard=True to the worker, or run `pgq worker --find-shard`."
                " The source of an outbox forwarder is the application's database.",
            )
        access.client.check(conn=session.conn)
        access.read_privileges(session)
