"""Leaves a job to a worker of another release if this worker cannot accept its arguments."""

from __future__ import annotations

import logging
from datetime import timedelta

from .._runtime._log import log_job
from ._held_job import HeldJob, context_of
from ._outcomes import DeadLetter, Postponed

UNFIT_GRACE = timedelta(hours=1)
"""The time after the enqueue during which a job whose arguments do not fit is tried again."""


def rollout_delay(job: HeldJob) -> timedelta:
    """Return how long a job waits for another worker. The delay grows with the job's age."""
    age = job.observed_at - job.enqueued_at
    return timedelta(seconds=min(max(age.total_seconds() // 4, 1), 300))


def unfit_arguments(job: HeldJob, reason: str) -> Postponed | DeadLetter:
    """Return the exception to raise for a job whose arguments do not fit its task."""
    remaining = job.enqueued_at + UNFIT_GRACE - job.observed_at
    if remaining <= timedelta(0) or context_of(job).is_test:  # a test has only one release
        return DeadLetter(reason)
    delay = min(rollout_delay(job), remaining)
    message = "the arguments do not fit, postponed for %d s: %s"
    log_job(logging.WARNING, job, message, delay.total_seconds(), reason)
    return Postponed(delay, reason)
