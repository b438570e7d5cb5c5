"""Client methods that return the results of jobs."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

from ..._db._caller_transaction import Joinable
from ...models import JobResult
from .._variants import sleep
from .._waiting import Pauses, current_hook, result_of
from .base import BaseClient


class ReadingResults(BaseClient):
    """Reads results and waits for them."""

    def get_result(self, job_id: int, *, conn: Joinable | None = None) -> JobResult | None:
        """Return whether and how a job has ended, or None if it is not stored.

        Requires schema release 0002.
        """
        rows = self._rows(conn, "get_result", job_id=job_id)
        return JobResult(*rows[0]) if rows else None

    def wait(self, job_id: int, timeout: float | timedelta | None = None) -> Any:
        """Wait until a job has ended, and return its result.

        Raises `JobFailed` if the job is dead or cancelled, `WaitTimeout` after `timeout` seconds,
        and `ResultNotKept` at once if the job has no `keep_done` or is not stored. Commit the
        enqueue first. Holds no connection between polls. Requires schema release 0002.
        """
        pauses, hook = Pauses(job_id, timeout), current_hook()
        while (found := self.get_result(job_id)) and found.state == "live" and found.kept:
            if not (hook and hook.polled(job_id, timeout is not None)):
                sleep(pauses.next())
        return result_of(job_id, found)
