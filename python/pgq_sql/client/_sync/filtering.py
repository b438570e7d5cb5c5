"""Client methods that list, count and change the jobs that match a filter."""

# The methods use the argument names of the SQL functions.
# ruff: noqa: A002

from __future__ import annotations

from datetime import datetime, timedelta

from ..._db._caller_transaction import Joinable
from ..._db._statements import with_run_time
from ...filters import JobFilter
from ...models import ErrorCount, JobChange, JobEstimate, JobState, RetryingCount, SubstateCount
from ...words import JobAction
from .base import BaseClient
from .batch_search import change_batch
from .database import Row
from .inspect import _job_state


class Filtering(BaseClient):
    """Lists, counts and changes jobs by filter."""

    def find_jobs(
        self, filter: JobFilter, *, after: int = 0, n: int = 100, conn: Joinable | None = None
    ) -> list[JobState]:
        """Return up to `n` matching jobs with ids greater than `after`, ordered by id."""
        rows = self._rows(conn, "find_jobs", filter=filter, after=after, n=n)
        return [_job_state(row) for row in rows]

    def count_matching(
        self, filter: JobFilter, *, bound: int | None = None, conn: Joinable | None = None
    ) -> int:
        """Return the number of matching jobs, or `bound` if there are more."""
        count: int = self._value(conn, "count_matching", filter=filter, bound=bound)
        return count

    def count_matching_by_error(
        self, filter: JobFilter, bound: int = 1000, *, conn: Joinable | None = None
    ) -> list[ErrorCount]:
        """Like `count_dead_by_error`, for the jobs that match."""
        rows = self._rows(conn, "count_matching_by_error", filter=filter, bound=bound)
        return [ErrorCount(*row) for row in rows]

    def count_substates(
        self, queue: str | None = None, bound: int = 1000, *, conn: Joinable | None = None
    ) -> list[SubstateCount]:
        """Count the jobs that are retrying, sleeping or awaiting a signal."""
        rows = self._rows(conn, "count_substates", queue=queue, bound=bound)
        return [SubstateCount(*row) for row in rows]

    def count_retrying_by_error(
        self,
        filter: JobFilter | None = None,
        bound: int = 1000,
        *,
        conn: Joinable | None = None,
    ) -> list[RetryingCount]:
        """Count the retrying jobs that match, by their last error."""
        rows = self._rows(conn, "count_retrying_by_error", filter=filter or {}, bound=bound)
        return [RetryingCount(*row) for row in rows]

    def estimate_jobs(
        self, *, history: bool = False, conn: Joinable | None = None
    ) -> list[JobEstimate]:
        """Estimate the numbers of jobs from a sample."""
        rows = self._rows(conn, "estimate_jobs", history=history)
        return [JobEstimate(*row) for row in rows]

    def change_jobs(
        self,
        action: JobAction,
        filter: JobFilter,
        *,
        cursor: str | None = None,
        n: int = 1000,
        dry_run: bool = False,
        cascade: bool = False,
        run_at: datetime | None = None,
        delay: timedelta | None = None,
        conn: Joinable | None = None,
    ) -> list[JobChange]:
        """Apply an action to the next `n` matching jobs, and return the outcome for each.

        To continue, pass a result's `next_cursor` as `cursor`, until it is None or the list is
        empty. The result includes the jobs that were skipped: `changed` is false, and `outcome` is
        the reason.

        A search for rare matches takes several short statements. The last one changes all the jobs.

        The action reschedule requires either `run_at` or `delay`. The action replay selects dead
        letters. The action reconfigure gives jobs their queue's current settings.
        """
        conditions = with_run_time(action, filter, run_at, delay)

        def call(start: str | None) -> list[Row]:
            return self._rows(
                conn,
                "change_jobs",
                action=action,
                filter=conditions,
                cursor=start,
                n=n,
                dry_run=dry_run,
                cascade=cascade,
            )

        return [JobChange(*row) for row in change_batch(cursor, call)]
