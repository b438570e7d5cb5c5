"""Client methods that create, pause and list named limits."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta

from ..._db._caller_transaction import Joinable
from ...models import LimitInfo
from .._limit import Limit, limit_names
from .base import BaseClient


class ControllingLimits(BaseClient):
    """Manages the limits that queues share."""

    def create_limit(
        self, name: str, amount: int, per: timedelta, *, conn: Joinable | None = None
    ) -> bool:
        """Create a named limit. Return False, and change nothing, if it already exists.

        The queues that list it in their `limits` together claim jobs that cost at most `amount` in
        any interval `per`. A job costs 1, unless its header `cost` maps `name` to another integer.
        """
        created: bool = self._value(conn, "create_limit", name=name, amount=amount, per=per)
        return created

    def set_limit(
        self, name: str, amount: int, per: timedelta, *, conn: Joinable | None = None
    ) -> bool:
        """Create or change a named limit. Return False if nothing changed."""
        changed: bool = self._value(conn, "set_limit", name=name, amount=amount, per=per)
        return changed

    def drop_limit(self, name: str, *, conn: Joinable | None = None) -> None:
        """Drop a named limit. Raises InvalidState if a queue uses it."""
        self._value(conn, "drop_limit", name=name)

    def pause_limit(
        self,
        names: str | Limit | Sequence[str | Limit],
        duration: timedelta | None = None,
        *,
        conn: Joinable | None = None,
    ) -> bool:
        """Pause one or several named limits for a duration, or without one until `resume_limit`.

        A pause is never shortened, but a duration of zero resumes. Returns False if nothing
        changed. A handler raises `PauseLimit` instead.
        """
        names = limit_names([names] if isinstance(names, str | Limit) else names)
        changed: bool = self._value(conn, "pause_limits", names=names, duration=duration)
        return changed

    def resume_limit(
        self, names: str | Limit | Sequence[str | Limit], *, conn: Joinable | None = None
    ) -> bool:
        """Resume one or several named limits. Return False if none was paused."""
        return self.pause_limit(names, timedelta(0), conn=conn)

    def limits(self, *, conn: Joinable | None = None) -> list[LimitInfo]:
        """Return the named limits with their use and their pauses, by name."""
        rows = self._rows(conn, "list_limits")
        return [LimitInfo(*row) for row in sorted(rows, key=lambda row: row[0])]
