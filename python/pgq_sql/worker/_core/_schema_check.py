"""Checks before a worker's first claim that the schema can serve it."""

from __future__ import annotations

from collections.abc import Iterable

from ..._db._router_guard import IS_ROUTER
from ...errors import InvalidState, VersionMismatch
from .._job._consumers import is_pattern
from ._access import DatabaseAccess
from ._features import Feature


def check_schema(access: DatabaseAccess, queues: Iterable[str]) -> None:
    """Read the features, and raise VersionMismatch unless the schema can serve these queues."""
    with access.session() as session:
        if session.select(IS_ROUTER, marker=access.database.router_marker) == [(True,)]:
            raise InvalidState(
                "a worker must connect to its shard, not to a router",
                hint="Pass find_shard=True to the worker, or run `pgq worker --find-shard`."
                " The source of an outbox forwarder is the application's database.",
            )
        access.client.check(conn=session.conn)
        access.features.refresh(session)
    for name in queues:
        if is_pattern(name) and Feature.COMBINED_CALL not in access.features:
            raise VersionMismatch(
                f"queue pattern {name} requires settle_and_claim() and poll_queues()",
                hint="Run `pgq migrate`, and grant the role the worker capability.",
            )
