"""Stops a thread that is out of time at its next call of pgq_sql.

An exception that another thread injects could arrive anywhere, and leave a lock held for good.
"""

from __future__ import annotations

from collections.abc import Sequence

from ...client._internal import running_loop
from ...errors import LeaseLost
from ._held_job import HeldJob
from ._location import loop_of


def out_of_time(job: HeldJob) -> LeaseLost:
    """Return the error for a call after the handler's `timeout` or the job's `max_run_time`."""
    return LeaseLost(
        "the handler has timed out",
        detail=f"job {job.job_id}, token {job.token}",
        hint="The attempt has failed. Let this exception end the handler.",
    )


def stop_if_out_of_time(jobs: Sequence[HeldJob]) -> None:
    """Raise LeaseLost if the handler is out of time, unless the caller runs in its event loop."""
    if jobs[0]._state.is_out_of_time:
        # The worker cancels a coroutine instead, which may need these calls to clean up.
        loop = running_loop()
        if loop is None or loop is not loop_of(jobs):
            raise out_of_time(jobs[0])


def check_client_call(jobs: Sequence[HeldJob]) -> None:
    """The `call_check` of a handler."""
    # A thread or task that outlives the handler keeps its context, but may serve other jobs.
    if not jobs[0]._state.ended:
        stop_if_out_of_time(jobs)
