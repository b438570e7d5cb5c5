"""Client methods that create, pause and list named limits."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta

from ..._db._caller_transaction import AsyncJoinable
from ...models import LimitInfo
from .._limit import Limit, limit_names
from .base import BaseClient


class ControllingLimits(BaseClient):
    """Manages the limits that queues share."""

    async def create_limit(
        self, name: str, amount: int, per: timedelta, *, conn: AsyncJoinable | None = None
    ) -> bool:
        """Create a named limit. Return False, and change nothing, if it already exists.

        The queues that list it in their `limits` together claim jobs that cost at most `amount` in
        any interval `per`. A job costs 1, unless its header `cost` maps `name` to another integer.
        """
        created: bool = await self._value(conn, "create_limit", name=name, amount=amount, per=per)
        return created

    async def set_limit(
        self, name: str, amount: int, per: timedelta, *, conn: AsyncJoinable | None = None
    ) -> bool:
        """Create or change a named limit. Return False if nothing changed."""
        changed: bool = await self._value(conn, "set_limit", name=name, amount=amount, per=per)
        return changed

    async def drop_limit(self, name: str, *, conn: AsyncJoinable | None = None) -> None:
        """Drop a named limit. Raises InvalidState if a queue uses it."""
        await self._value(conn, "drop_limit", name=name)

    async def pause_limit(
        self,
        names: str | Limit | Sequence[str | Limit],
        duration: timedelta | None = None,
        *,
        conn: AsyncJoinable | None = None,
    ) -> bool:
        """Pause one or several named limits for a duration, or without one until `resume_limit`.

        A pause is never shortened, but a duration of zero resumes. Returns False if nothing
        changed. A handler raises `PauseLimit` instead.
        """
        names = limit_names([names] if isinstance(names, str | Limit) else names)
        changed: bool = await self._value(conn, "pause_limits", names=names, duration=duration)
        return changed

    async def resume_limit(
        self, names: str | Limit | Sequence[str | Limit], *, conn: AsyncJoinable | None = None
    ) -> bool:
        """Resume one or several named limits. Return False if none was paused."""
        return await self.pause_limit(names, timedelta(0), conn=conn)

    async def limits(self, *, conn: AsyncJoinable | None = None) -> list[LimitInfo]:
        """Return the named limits with their use and their pauses, by name."""
        rows = await self._rows(conn, "list_limits")
        return [LimitInfo(*row) for row in sorted(rows, key=lambda row: row[0])]
