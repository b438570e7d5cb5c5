"""Client methods for recurring jobs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import fields
from datetime import datetime, timedelta

from ..._db._caller_transaction import Joinable
from ..._db._job_options import plain_schedule, sql_arguments
from ...errors import InvalidArgument
from ...models import DeclaredSchedule, ScheduleRun, ScheduleState
from ...words import Backoff, Misfire, Overlap
from .._calls import Call
from .._earlier_schemas import CAN_READ_SCHEDULE_OPTIONS
from .base import BaseClient
from .database import Row

_EMPTY: Mapping[str, object] = {}
_COLUMNS = [field.name for field in fields(ScheduleState) if field.name != "options"]
_SCHEDULES = f"select {', '.join(_COLUMNS)} from {{schema}}.schedules"  # noqa: S608
_OPTIONS = "select schedule, name, value from {schema}.schedule_options"


def _schedule_state(row: Row, options: Mapping[str, dict[str, object]] | None) -> ScheduleState:
    values = dict(zip(_COLUMNS, row, strict=True))
    if (jitter := values["retry_jitter"]) is not None:
        values["retry_jitter"] = (float(jitter.lower), float(jitter.upper))
    values["options"] = None if options is None else options.get(values["name"], {})
    return ScheduleState(**values)


class Scheduling(BaseClient):
    """Manages schedules."""

    def schedule(
        self,
        name: str,
        queue: str | Call,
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
        retry_for: timedelta | None = None,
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
        keep_done: timedelta | None = None,
        keep_dead: timedelta | None = None,
        max_run_time: timedelta | None = None,
        options: Mapping[str, object] | None = None,
        conn: Joinable | None = None,
    ) -> bool:
        """Create or replace a schedule. Return False if an identical one already exists.

        The schedule enqueues a job at each tick of `cron` (in `timezone`) or of the interval
        `every`. The tick is added to the job's headers.

        Instead of a queue and a payload, pass `task.prepare(...)`. The jobs then have the options
        of the task, except those that are given here.
        """
        given = dict(locals())
        if isinstance(queue, Call):
            del given["queue"]
            if given.pop("payload") is not _EMPTY:
                raise InvalidArgument("a call and a payload cannot be combined")
            given = queue._scheduled(given)
        elif hasattr(queue, "prepare"):
            raise TypeError("queue must be a name or a call, not a task; write task.prepare(...)")
        changed: bool = self._value(conn, "schedule", **sql_arguments("schedule", given))
        return changed

    def declare_schedules(
        self,
        application: str,
        schedules: Sequence[Mapping[str, object]],
        *,
        queues: Sequence[str] | None = None,
        prune: bool | None = None,
        force: bool | None = None,
        conn: Joinable | None = None,
    ) -> list[DeclaredSchedule]:
        """Create or update all schedules of an application, as a worker does at start-up.

        Each schedule is a mapping with the arguments of `schedule`. `prune` deletes the schedules
        that the application no longer lists. A list that another replaced less than an hour ago
        changes nothing without `force`.
        """
        rows = self._rows(
            conn,
            "declare_schedules",
            application=application,
            schedules=[plain_schedule(one) for one in schedules],
            queues=queues,
            prune=prune,
            force=force,
        )
        return [DeclaredSchedule(*row) for row in rows]

    def list_schedules(self, *, conn: Joinable | None = None) -> list[ScheduleState]:
        """Return all schedules with their next and latest ticks, ordered by name.

        The observer capability allows this. It reads the views `schedules` and `schedule_options`.
        """
        rows = self._database.select(conn, _SCHEDULES, {})
        options = self._schedule_options(conn)
        return sorted((_schedule_state(row, options) for row in rows), key=lambda one: one.name)

    def _schedule_options(self, conn: Joinable | None) -> dict[str, dict[str, object]] | None:
        database = self._database
        names: dict[str, object] = {"schema": database.schema}
        ((allowed,),) = database.select(conn, CAN_READ_SCHEDULE_OPTIONS, names)
        if not allowed:
            return None
        options: dict[str, dict[str, object]] = {}
        for schedule, name, value in database.select(conn, _OPTIONS, {}):
            options.setdefault(schedule, {})[name] = value
        return options

    def unschedule(self, name: str, *, conn: Joinable | None = None) -> bool:
        """Delete a schedule but keep its jobs. Return False if it did not exist."""
        changed: bool = self._value(conn, "unschedule", name=name)
        return changed

    def pause_schedule(self, name: str, *, conn: Joinable | None = None) -> bool:
        """Stop a schedule from enqueueing jobs. Return False if it was already paused."""
        changed: bool = self._value(conn, "pause_schedule", name=name)
        return changed

    def resume_schedule(self, name: str, *, conn: Joinable | None = None) -> bool:
        """Resume a schedule at its next tick. Return False if it was not paused."""
        changed: bool = self._value(conn, "resume_schedule", name=name)
        return changed

    def run_schedule(self, name: str, *, conn: Joinable | None = None) -> ScheduleRun:
        """Enqueue a schedule's job now, even if the schedule is paused. Keep its next tick.

        The outcome is "inserted", "existing" or "overlap".
        """
        (row,) = self._rows(conn, "run_schedule", name=name)
        return ScheduleRun(*row)

    def next_runs(
        self,
        cron: str | None = None,
        *,
        every: timedelta | None = None,
        timezone: str | None = None,
        n: int | None = None,
        after: datetime | None = None,
        conn: Joinable | None = None,
    ) -> list[datetime]:
        """Return the first `n` ticks (default 10) that follow `after` (default now)."""
        rows = self._rows(
            conn, "next_runs", cron=cron, every=every, timezone=timezone, n=n, after=after
        )
        return [run_at for (run_at,) in rows]
