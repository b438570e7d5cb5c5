"""What a worker creates and declares before its first claim."""

from __future__ import annotations

from collections.abc import Collection

from ..._db._capabilities import requires
from ...client._new_queues import with_create_hint
from .._core._access import DatabaseAccess
from .._job._consumers import is_pattern
from .._options import Options
from ._new_queues import create_queues
from ._queue_differences import warn_of_differences
from ._schedules import declare_schedules


def declare(
    access: DatabaseAccess, options: Options, queues: Collection[str], must_exist: bool
) -> None:
    """Create the missing queues if asked to, declare the schedules, and compare queue settings."""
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
    if options.tasks:
        warn_of_differences(access, options.tasks.queue_settings)
