"""Makes an eager enqueue wait for the jobs that another worker has claimed first."""

from __future__ import annotations

import time
from collections.abc import Collection

from ..client._internal import database_of
from ..errors import NotAllowed
from ..models import JobState
from ._asserts import every_job
from ._calls import STALL_AFTER
from ._inline import InlineWorker, log

MAX_WAIT = STALL_AFTER / 2
"""Seconds for which an enqueue waits. The enqueues of other threads must not stall meanwhile."""

# A drain skips a job whose claim is not committed, and that job is still listed as ready.
MAY_BE_CLAIMING = """\
select true
from pg_catalog.pg_locks l
join pg_catalog.pg_database d on d.oid = l.database
join pg_catalog.pg_class c on c.oid = l.relation
join pg_catalog.pg_namespace n on n.oid = c.relnamespace
where d.datname = pg_catalog.current_database() and n.nspname = %(schema)s::text
  and c.relname = 'job' and l.mode in ('RowShareLock', 'RowExclusiveLock')"""


class OtherWorkers:
    """Watches the jobs that an enqueue has inserted, and all later ones."""

    def __init__(self, inserted: Collection[int]) -> None:
        self._inserted = inserted
        self._seen: set[tuple[int, str, int]] = set()
        self._deadline: float | None = None

    def are_busy(self, worker: InlineWorker) -> bool:
        """Return whether a drain that has found no ready job must look again."""
        # No other worker sees the jobs of an open transaction.
        if worker.transaction is not None or not self._inserted:
            return False
        client = worker.client
        # The locks are read first, so that a claim shows either in them or in the jobs.
        claiming = self._seen and database_of(client).query(MAY_BE_CLAIMING, schema=client.schema)
        try:
            jobs = self._unfinished(worker)
        except NotAllowed:
            return False  # a drain does not require the capability to list jobs
        before, self._seen = self._seen, {(job.job_id, job.state, job.attempt) for job in jobs}
        states = {job.state for job in jobs}
        if not (self._seen - before or "running" in states or (claiming and "ready" in states)):
            return False
        self._deadline = self._deadline or time.monotonic() + MAX_WAIT
        if time.monotonic() < self._deadline:
            return True
        log.warning(
            "an eager enqueue returns before job %d has ended, because another worker is serving"
            " its queue; start no worker in eager mode",
            jobs[0].job_id,
        )
        return False

    def _unfinished(self, worker: InlineWorker) -> list[JobState]:
        """Return the jobs that should have run, except those whose last run was in this drain."""
        states = {"ready", "running", "scheduled"} if worker.skipping else {"ready", "running"}
        own = {(run.job.job_id, run.job.token) for run in worker.runs}
        return [
            job
            for queue in worker.consumers
            for job in every_job(worker.client, queue=queue, after=min(self._inserted) - 1)
            if job.state in states and (job.job_id, job.token) not in own
        ]
