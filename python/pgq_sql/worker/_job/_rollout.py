"""Leaves a job that this worker cannot run to a worker of another release.

The SQL action `postpone` chooses the delay, and fails a job that has been postponed for too long.
"""

from __future__ import annotations

import logging

from .._runtime._log import log_job
from ._held_job import HeldJob, context_of
from ._outcomes import DeadLetter, Postponed, UnknownTask


def unfit_arguments(job: HeldJob, reason: str) -> Postponed | DeadLetter:
    """Return the exception to raise for a job whose arguments do not fit its task."""
    if context_of(job).is_test:  # a test has only one release
        return DeadLetter(reason)
    log_job(logging.WARNING, job, "the arguments do not fit this worker's task: %s", reason)
    return Postponed(reason)


def unknown_task(job: HeldJob, name: str) -> UnknownTask:
    """Return the exception to raise for a job whose task this worker does not know."""
    hint = "restart the worker if the task is new, and check that it imports the task's module"
    log_job(logging.WARNING, job, "unknown task; %s", hint)
    return UnknownTask(f"unknown task {name!r}")
