"""Client methods that report why jobs failed."""

from __future__ import annotations

from ..._db._caller_transaction import Joinable
from ...models import ErrorCount, FailedAttempt, LetterCount
from .base import BaseClient


class InspectingFailures(BaseClient):
    """Reads error histories, and counts dead jobs and dead letters."""

    def get_job_errors(self, job_id: int, *, conn: Joinable | None = None) -> list[FailedAttempt]:
        """Return the first and the latest 19 failed attempts of a job or of its dead letter."""
        rows = self._rows(conn, "get_job_errors", job_id=job_id)
        return [FailedAttempt(*row) for row in rows]

    def count_dead_by_error(
        self, queue: str | None = None, bound: int = 1000, *, conn: Joinable | None = None
    ) -> list[ErrorCount]:
        """Count each queue's latest `bound` dead jobs and dead letters by their last error."""
        rows = self._rows(conn, "count_dead_by_error", queue=queue, bound=bound)
        return [ErrorCount(*row) for row in rows]

    def count_dead_letters(
        self, queue: str | None = None, bound: int = 1000, *, conn: Joinable | None = None
    ) -> list[LetterCount]:
        """Count each queue's dead letters in the latest `bound` jobs of its dead-letter queue."""
        rows = self._rows(conn, "count_dead_letters", queue=queue, bound=bound)
        return [LetterCount(*row) for row in rows]
