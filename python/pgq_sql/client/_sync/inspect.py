"""The client's methods that look, and keep in order."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from ..._db._caller_transaction import Joinable
from ..._schema import _releases
from ..._schema._versions import require_supported
from ...errors import MIGRATE, VersionMismatch
from ...models import Child, ChildCount, Finding, JobCount, JobState, QueueState, Route, Swept
from ...words import State
from .base import Caller, Row

OLDEST = "0001"
"""The oldest release of the schema that this client supports."""


def _kept(row: Row) -> JobState:
    job = JobState(*row)
    jitter: Any = job.retry_jitter  # psycopg's Range; we take and give pairs
    if jitter is None:
        return job
    return replace(job, retry_jitter=(float(jitter.lower), float(jitter.upper)))


class Looking(Caller):
    """Looks, and keeps in order."""

    def get_job(self, job_id: int, *, conn: Joinable | None = None) -> JobState | None:
        """The job, live, dead or done; None if there is no such job any more."""
        rows = self._rows(conn, "get_job", job_id=job_id)
        return _kept(rows[0]) if rows else None

    def child_results(self, job_id: int, *, conn: Joinable | None = None) -> list[Child]:
        """What has become of the job's children, in the order of their ids."""
        return [Child(*row) for row in self._rows(conn, "child_results", job_id=job_id)]

    def child_counts(
        self, job_ids: Sequence[int], *, conn: Joinable | None = None
    ) -> list[ChildCount]:
        """How many children each of the jobs has; those without any are left out."""
        rows = self._rows(conn, "child_counts", job_ids=job_ids)
        return [ChildCount(*row) for row in rows]

    def list_jobs(
        self,
        *,
        queue: str | None = None,
        state: State | None = None,
        worker: str | None = None,
        payload_has: object = None,
        after: int = 0,
        n: int = 100,
        conn: Joinable | None = None,
    ) -> list[JobState]:
        """Jobs in id order, from the one after `after` on; `payload_has`: what payloads contain."""
        rows = self._rows(
            conn,
            "list_jobs",
            queue=queue,
            state=state,
            worker=worker,
            payload_has=payload_has,
            after=after,
            n=n,
        )
        return [_kept(row) for row in rows]

    def count_jobs(
        self,
        *,
        queue: str | None = None,
        state: State | None = None,
        conn: Joinable | None = None,
    ) -> list[JobCount]:
        """Exact numbers by queue and state; reads every job it counts."""
        return [JobCount(*row) for row in self._rows(conn, "count_jobs", queue=queue, state=state)]

    def queue_stats(
        self, queue: str, bound: int = 10000, *, conn: Joinable | None = None
    ) -> QueueState:
        """The state of a queue; no figure looks at more than `bound` rows."""
        return QueueState(*self._row(conn, "queue_stats", queue=queue, bound=bound))

    def test_routing(self, topic: str, *, conn: Joinable | None = None) -> list[Route]:
        """Which queues would get a job published under the topic, by which patterns."""
        return [Route(*row) for row in self._rows(conn, "test_routing", topic=topic)]

    def doctor(self, *, conn: Joinable | None = None) -> list[Finding]:
        """What is wrong, or about to be, and what to do; nothing if all is well."""
        return [Finding(*row) for row in self._rows(conn, "doctor")]

    def sweep(self, n: int | None = None, *, conn: Joinable | None = None) -> list[Swept]:
        """Do the upkeep: leases that ran out, expiries, old dead jobs; at most `n` at a time."""
        return [Swept(*row) for row in self._rows(conn, "sweep", n=n)]

    def schema_version(self, *, conn: Joinable | None = None) -> str:
        """The release of the schema, such as '0001'."""
        answer: str = self._value(conn, "schema_version")
        return answer

    def min_client_version(self, *, conn: Joinable | None = None) -> str:
        """Return the oldest package version that the schema supports, such as '0.1.0'.

        Requires schema release 0002.
        """
        version: str = self._value(conn, "min_client_version")
        return version

    def check(self, *, conn: Joinable | None = None) -> str:
        """Return the schema's release, or raise VersionMismatch if this package cannot use it.

        Accepts every release from 0001 to the package's own. Accepts a later release if its
        `min_client_version` is not greater than the package's version.
        """
        found, newest = self.schema_version(conn=conn), _releases.path()[-1]
        if found < OLDEST:
            raise VersionMismatch(
                f'schema "{self.schema}" is at {found}, this package needs {OLDEST} or later',
                hint=MIGRATE,
            )
        if found > newest:
            require_supported(found, self.min_client_version(conn=conn))
        return found
