"""The client's methods that let the clock make jobs."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime, timedelta

from ..._db._caller_transaction import AsyncJoinable
from ...words import Backoff, Misfire, Overlap
from .base import Caller

_EMPTY: Mapping[str, object] = {}


class Scheduling(Caller):
    """Lets the clock make jobs."""

    async def schedule(
        self,
        name: str,
        queue: str,
        *,
        cron: str | None = None,
        every: timedelta | None = None,
        payload: object = _EMPTY,
        timezone: str | None = None,
        misfire: Misfire | None = None,
        misfire_window: timedelta | None = None,
        overlap: Overlap | None = None,
        priority: int | None = None,
        max_attempts: int | None = None,
        visibility_timeout: timedelta | None = None,
        expires_in: timedelta | None = None,
        retry_backoff: Backoff | None = None,
        retry_factor: float | None = None,
        retry_delay: timedelta | None = None,
        retry_max_delay: timedelta | None = None,
        retry_jitter: tuple[float, float] | None = None,
        group_key: str | None = None,
        dedup_key: str | None = None,
        headers: Mapping[str, object] | None = None,
        options: Mapping[str, object] | None = None,
        conn: AsyncJoinable | None = None,
    ) -> bool:
        """Make a job at each tick of `cron`, in `timezone`, or of `every`; False if that was so.

        A schedule of that name is changed to this one. The job's headers have the tick.
        """
        answer: bool = await self._value(
            conn,
            "schedule",
            name=name,
            queue=queue,
            cron=cron,
            every=every,
            payload=payload,
            timezone=timezone,
            misfire=misfire,
            misfire_window=misfire_window,
            overlap=overlap,
            priority=priority,
            max_attempts=max_attempts,
            visibility_timeout=visibility_timeout,
            expires_in=expires_in,
            retry_backoff=retry_backoff,
            retry_factor=retry_factor,
            retry_delay=retry_delay,
            retry_max_delay=retry_max_delay,
            retry_jitter=retry_jitter,
            group_key=group_key,
            dedup_key=dedup_key,
            headers=headers,
            options=options,
        )
        return answer

    async def unschedule(self, name: str, *, conn: AsyncJoinable | None = None) -> bool:
        """Remove a schedule; its jobs stay. False if there was none."""
        answer: bool = await self._value(conn, "unschedule", name=name)
        return answer

    async def pause_schedule(self, name: str, *, conn: AsyncJoinable | None = None) -> bool:
        """It makes no jobs from now on; False if it was paused."""
        answer: bool = await self._value(conn, "pause_schedule", name=name)
        return answer

    async def resume_schedule(self, name: str, *, conn: AsyncJoinable | None = None) -> bool:
        """End its pause: it goes on with its next tick. False if there was none."""
        answer: bool = await self._value(conn, "resume_schedule", name=name)
        return answer

    async def next_runs(
        self,
        cron: str | None = None,
        *,
        every: timedelta | None = None,
        timezone: str | None = None,
        n: int | None = None,
        after: datetime | None = None,
        conn: AsyncJoinable | None = None,
    ) -> list[datetime]:
        """When such a schedule would run next: the first 10, or `n`, after now, or `after`."""
        rows = await self._rows(
            conn, "next_runs", cron=cron, every=every, timezone=timezone, n=n, after=after
        )
        return [run_at for (run_at,) in rows]
