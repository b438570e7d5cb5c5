"""Client methods for worker reports and the time series."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import timedelta

from ..._db._caller_transaction import Joinable
from ..._db._job_options import sql_arguments
from ...models import (
    BacklogLimit,
    CrashingJob,
    QueueFigures,
    SeriesPoint,
    Stall,
    TaskStats,
    WorkerState,
)
from .base import BaseClient


class Monitoring(BaseClient):
    """Records and reads the activity of workers."""

    def list_workers(
        self, queue: str | None = None, *, conn: Joinable | None = None
    ) -> list[WorkerState]:
        """Return all workers, or those whose queue names or patterns match `queue`."""
        return [WorkerState(*row) for row in self._rows(conn, "list_workers", queue=queue)]

    def queue_metrics(self, *, conn: Joinable | None = None) -> list[QueueFigures]:
        """Return the figures of all queues for a metrics exporter."""
        return [QueueFigures(*row) for row in self._rows(conn, "queue_metrics")]

    def stall_metrics(self, *, conn: Joinable | None = None) -> list[Stall]:
        """Return how long each kind of stall has lasted."""
        return [Stall(*row) for row in self._rows(conn, "stall_metrics")]

    def backlog_limits(self, *, conn: Joinable | None = None) -> list[BacklogLimit]:
        """Return the limits and pauses for which the jobs of each queue are waiting."""
        return [BacklogLimit(*row) for row in self._rows(conn, "backlog_limits")]

    def crashing_jobs(self, *, conn: Joinable | None = None) -> list[CrashingJob]:
        """Return the live jobs that have crashed three or more times in a row."""
        return [CrashingJob(*row) for row in self._rows(conn, "crashing_jobs")]

    def queue_series(
        self,
        queue: str | None = None,
        *,
        period: timedelta | None = None,
        step: timedelta | None = None,
        conn: Joinable | None = None,
    ) -> list[SeriesPoint]:
        """Return the time series of a queue, or of all queues together, oldest first."""
        rows = self._rows(conn, "queue_series", queue=queue, period=period, step=step)
        return [SeriesPoint(*row) for row in rows]

    def task_stats(
        self,
        queue: str | None = None,
        *,
        period: timedelta | None = None,
        bound: int | None = None,
        conn: Joinable | None = None,
    ) -> list[TaskStats]:
        """Return the job counts and the recent activity of each task, in one or all queues."""
        rows = self._rows(conn, "task_stats", queue=queue, period=period, bound=bound)
        return [TaskStats(*row) for row in rows]

    def report_worker(
        self,
        worker: str,
        queues: Sequence[str],
        *,
        instance: str | None = None,
        seq: int | None = None,
        host: str | None = None,
        pid: int | None = None,
        version: str | None = None,
        concurrency: int | None = None,
        running: int | None = None,
        counts: Mapping[str, Mapping[str, float]] | None = None,
        problem: str | None = None,
        stopped: bool | None = None,
        every: timedelta | None = None,
        options: Mapping[str, object] | None = None,
        conn: Joinable | None = None,
    ) -> bool:
        """Record a worker and its counts. Return False if `instance` has already reported `seq`."""
        recorded: bool = self._value(
            conn, "report_worker", **sql_arguments("report_worker", locals())
        )
        return recorded
