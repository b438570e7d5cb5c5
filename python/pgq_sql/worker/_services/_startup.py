"""What a worker checks and declares before its first claim."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from ..._db._capabilities import requires
from ..._db._router_guard import IS_ROUTER
from ...client._new_queues import with_create_hint
from ...errors import InvalidState, VersionMismatch
from .._database._access import DatabaseAccess
from .._database._features import Feature
from .._handlers._consumers import is_pattern
from .._options import Options
from ._new_queues import create_queues
from ._schedules import declare_schedules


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


def declare(
    access: DatabaseAccess, queues: Collection[str], options: Options, must_exist: bool
) -> None:
    """Create the missing queues if the options ask for that, and declare the schedules."""
    with with_create_hint():
        if options.create_queues:
            with requires("admin"):
                create_queues(access.client, queues, options, access.connection)
        if must_exist:
            with access.connection() as conn:
                for name in queues:
                    if not is_pattern(name):
                        access.client.next_run_at(name, conn=conn)
        with requires("producer"), access.connection() as conn:
            declare_schedules(access, conn, queues, options)
