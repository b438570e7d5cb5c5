"""Changes some of a group's limits, for the CLI and the dashboard."""

from __future__ import annotations

from collections.abc import Mapping

from .._db._statements import ADAPTERS
from ..errors import translated
from . import Client
from ._shard_scope import SET_SCOPE
from ._sync.isolation import read_committed

GROUP_LIMITS = ("group_limit", "rate_limit", "rate_interval")
"""The limits that a group can have of its own."""

_READ = """select group_limit, rate_limit, rate_interval from {schema}.group_settings
  where queue = %(queue)s::text and group_key = %(group_key)s::text"""
_SET = """select {schema}.set_group_limits(%(queue)s::text, %(group_key)s::text,
  %(group_limit)s::integer, %(rate_limit)s::integer, %(rate_interval)s::interval)"""


def edit_group_limits(
    client: Client, queue: str, group_key: str, edits: Mapping[str, object]
) -> tuple[bool, dict[str, object]]:
    """Set the limits in `edits`, remove those that are None, and keep the others.

    Return whether anything changed, and the group's limits afterwards.
    """
    database = client._database
    group: dict[str, object] = {"queue": queue, "group_key": group_key}
    for name, text in group.items():
        ADAPTERS["text"](name, text)
    with translated(), database.borrow() as conn, read_committed(conn), conn.transaction():
        # Without settings, alter_queue only takes the lock that set_group_limits also takes. No
        # other change can then fall between the read and the write, except through a router.
        database.execute(conn, "alter_queue", queue=queue)
        database.run(conn, database.statements.fill(SET_SCOPE), {"queues": [queue]})
        row = database.run(conn, database.statements.fill(_READ), group).fetchone()
        limits = dict(zip(GROUP_LIMITS, row or [None] * len(GROUP_LIMITS), strict=True)) | {**edits}
        ((changed,),) = database.run(conn, database.statements.fill(_SET), group | limits)
    return changed, limits
