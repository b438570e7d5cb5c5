"""Tells whether the exception of a task ends its job."""

from __future__ import annotations

from functools import partial

from ..worker import AbandonLease, DeadLetter, Retry, RunningJob, Snooze
from ..worker._internal import Interrupted, is_fatal
from ..worker._job._held_job import is_last_attempt
from ..worker._job._outcomes import deciding_member


def is_final(error: BaseException, job: RunningJob) -> bool:
    """Return whether the worker will dead-letter the job for this exception."""
    error = deciding_member(error, partial(is_fatal, job))
    # After an interruption, only the parent process knows what becomes of the job.
    if isinstance(error, Snooze | AbandonLease | Interrupted):
        return False
    retried = isinstance(error, Retry) or not (
        is_fatal(job, error) or isinstance(error, DeadLetter)
    )
    return not retried or is_last_attempt(job)
