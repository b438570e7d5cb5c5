"""Client methods that pause, limit and unblock groups."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime, timedelta
from uuid import UUID

from ..._db._caller_transaction import Joinable
from ..._db._job_options import sql_arguments
from ..._db._statements import ADAPTERS
from ...models import BlockedGroup, GroupBacklog, GroupSettings
from .base import BaseClient

_SETTINGS = """
select queue, group_key, group_limit, rate_limit, rate_interval, paused, paused_until
from {schema}.group_settings
join (select %(queue)s::text) wanted (name) on wanted.name is null or wanted.name = queue"""


class ControllingGroups(BaseClient):
    """Manages the groups of a queue."""

    def pause_group(
        self,
        queue: str,
        group_key: str | int | UUID,
        *,
        until: datetime | None = None,
        duration: timedelta | None = None,
        conn: Joinable | None = None,
    ) -> bool:
        """Pause a group until a time, for a duration, or without either until `resume_group`.

        A pause is never shortened. Returns False if the group was already paused for at least as
        long, or `until` has passed. A handler raises `PauseGroup` instead.
        """
        changed: bool = self._value(
            conn, "pause_group", queue=queue, group_key=group_key, until=until, duration=duration
        )
        return changed

    def resume_group(
        self, queue: str, group_key: str | int | UUID, *, conn: Joinable | None = None
    ) -> bool:
        """Resume a group. Return False if it was not paused."""
        changed: bool = self._value(conn, "resume_group", queue=queue, group_key=group_key)
        return changed

    def set_group_limits(
        self,
        queue: str,
        group_key: str | int | UUID,
        *,
        group_limit: int | None = None,
        rate_limit: int | None = None,
        rate_interval: timedelta | None = None,
        conn: Joinable | None = None,
    ) -> bool:
        """Replace the limits of one group. Return False if nothing changed.

        An argument that is None uses the queue's `group_limit`, `group_rate_limit` or
        `group_rate_interval`, so a call without limits removes those of the group. `UNLIMITED`
        exempts the group from `group_limit` or `rate_limit`.
        """
        changed: bool = self._value(
            conn, "set_group_limits", **sql_arguments("set_group_limits", locals())
        )
        return changed

    def alter_group_limits(
        self,
        queue: str,
        group_key: str | int | UUID,
        *,
        group_limit: int | None = None,
        rate_limit: int | None = None,
        rate_interval: timedelta | None = None,
        reset: Sequence[str] | None = None,
        conn: Joinable | None = None,
    ) -> bool:
        """Change the given limits of one group. Return False if nothing changed.

        `reset` lists the limits to remove.
        """
        changed: bool = self._value(
            conn, "alter_group_limits", **sql_arguments("alter_group_limits", locals())
        )
        return changed

    def group_settings(
        self, queue: str | None = None, *, conn: Joinable | None = None
    ) -> list[GroupSettings]:
        """Return the groups that are paused or have limits of their own, by queue and key."""
        values = {"queue": None if queue is None else ADAPTERS["text"]("queue", queue)}
        rows = self._database.select(conn, _SETTINGS, values)
        return [GroupSettings(*row) for row in sorted(rows, key=lambda row: row[:2])]

    def largest_groups(
        self, queue: str, n: int = 10, bound: int = 10000, *, conn: Joinable | None = None
    ) -> list[GroupBacklog]:
        """Return the `n` groups with most live jobs, and what holds each back."""
        rows = self._rows(conn, "largest_groups", queue=queue, n=n, bound=bound)
        return [GroupBacklog(*row) for row in rows]

    def unlimited(self, *, conn: Joinable | None = None) -> int:
        """Return the value of the constant `UNLIMITED`."""
        value: int = self._value(conn, "unlimited")
        return value

    def blocked_groups(self, *, conn: Joinable | None = None) -> list[BlockedGroup]:
        """Return the dead jobs that block a group, in queues whose `dead_group` is 'block'."""
        return [BlockedGroup(*row) for row in self._rows(conn, "blocked_groups")]

    def unblock_group(
        self, queue: str, group_key: str | int | UUID, *, conn: Joinable | None = None
    ) -> int:
        """Unblock a group and return the number of dead jobs that were blocking it."""
        count: int = self._value(conn, "unblock_group", queue=queue, group_key=group_key)
        return count
