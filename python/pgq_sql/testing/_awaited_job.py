"""Makes a wait without a timeout end in eager mode, where no worker runs a retry."""

from __future__ import annotations

import time
from datetime import UTC, datetime, timedelta

from ..models import JobState
from ._asserts import every_job
from ._calls import STALL_AFTER
from ._inline import InlineWorker, Stalled

MAX_RETRIES = 100
"""The number of retries that one wait runs early. A job with `retry_for` may have no last one."""
SOON = timedelta(minutes=1)
"""A wait goes on while a job is due within this time."""


class AwaitedJob:
    """The job of one call of `result`."""

    def __init__(self, job_id: int) -> None:
        self._job_id = job_id
        self._retried: set[int] = set()
        """The attempts whose retry delay was skipped."""
        self._active_at = time.monotonic()

    def advance(self, worker: InlineWorker) -> bool:
        """Make the job's retry ready and return whether it had one, or raise `Stalled`."""
        job = worker.client.get_job(self._job_id)
        if job is None or job.ended_at is not None:
            return False
        if job.state == "scheduled" and job.last_error and job.attempt not in self._retried:
            if len(self._retried) == MAX_RETRIES:
                raise _stalled(job, [job], f"it still fails after {MAX_RETRIES} retries")
            self._retried.add(job.attempt)
            worker.client.promote(job.job_id)
            return True
        jobs = [one for name in worker.consumers for one in every_job(worker.client, queue=name)]
        if worker.runs or any(map(_is_active, jobs)):
            self._active_at = time.monotonic()
        elif time.monotonic() - self._active_at >= STALL_AFTER:
            advice = "send its signal first, or skip delays with eager(with_scheduled=True)"
            raise _stalled(job, jobs, f"it is {job.state} in queue {job.queue}; {advice}")
        return False


def _is_active(job: JobState) -> bool:
    is_due_soon = job.state == "scheduled" and job.run_at < datetime.now(UTC) + SOON
    return is_due_soon or job.state == "running"


def _stalled(job: JobState, related: list[JobState], reason: str) -> Stalled:
    errors = (f"\njob {one.job_id} failed: {one.last_error}" for one in related if one.last_error)
    return Stalled(f"the wait for job {job.job_id} cannot end: {reason}{''.join(errors)}")
