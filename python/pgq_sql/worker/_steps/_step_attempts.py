"""Records the failures of steps that have their own attempts."""

from __future__ import annotations

import logging
from contextlib import suppress
from datetime import timedelta
from typing import Any

import psycopg

from ..._db import _json
from ...errors import InvalidArgument, LeaseLost, PgqError
from .._job._error_text import describe, storable, type_name
from .._job._held_job import HeldJob, lease_lost
from .._job._outcomes import AbandonLease, DeadLetter, Retry, Snooze, StepFailed
from .._job._task_options import FUNCTION, update_attempts
from .._job._traceback import from_handler, message
from .._runtime._log import log_job
from ._state import StepState
from ._step_calls import Repeatable, StepCalls
from ._step_values import StepValue

NOT_FAILURES = (LeaseLost, Snooze, DeadLetter, AbandonLease)
"""The exceptions of a step that concern the whole job, and use none of the step's attempts."""


def check_max_attempts(name: str, max_attempts: object) -> None:
    """Reject the limit before the step's function runs."""
    if type(max_attempts) is not int:
        raise TypeError(
            f"step {name!r}: max_attempts must be int, not {type(max_attempts).__name__}"
        )
    if not 1 <= max_attempts < 2**31:
        raise InvalidArgument(f"step {name!r}: max_attempts must be from 1 to {2**31 - 1}")


def step_failed(name: str, text: str) -> StepFailed:
    """Return the exception for a stored failure. The first run and every replay get it here."""
    stored: Any = _json.loads(text)
    error = StepFailed(stored["message"] or "", stored["data"])
    error.step, error.exception = name, stored["exception"]
    return error


async def apply_task_options(job: HeldJob) -> None:
    """Apply the task's options during the run, which cannot wait for the settlement to do so."""
    if (options := job._state.task_options) is None:
        return
    # The settlement of a failure repeats the call, and reports its errors.
    with suppress(PgqError, TypeError, ValueError, psycopg.Error, Repeatable):
        rows = await StepCalls(job, StepState()).call(None, FUNCTION, **options.arguments([job]))
        update_attempts([job], rows)
        job._state.task_options = None


async def record(
    job: HeldJob, calls: StepCalls, name: str, max_attempts: int, error: Exception
) -> str | timedelta | None:
    """Store a failed attempt. Return the final failure as JSON, or the delay of the next attempt.

    Return None if the step has a result after all, because only the response was lost.
    """
    text, _, log_text = describe(error)
    kind, reason, data = type_name(error), message(error), None
    if isinstance(error, StepFailed):
        max_attempts, kind, reason = 1, error.exception or kind, message(error.message)
        data = StepValue(f"step {name!r}: the data of StepFailed", None).encode(error.data)
    job_id, token = job.key
    arguments: dict[str, object] = {
        "job_id": job_id,
        "token": token,
        "name": name,
        "max_attempts": max_attempts,
        "exception_name": storable(kind),
        "message": storable(reason),
        "data": data,
        "error": f"step {name!r}: {text}",
    }
    await apply_task_options(job)  # the step's delay is the job's backoff
    ((outcome, attempts, delay, failure),) = await calls.retrying(
        lambda _: calls.call(None, "fail_step", **arguments)
    )
    if outcome in ("lost", "gone"):
        job.lost.set()
        raise lease_lost(job, f"The failure of step {name!r} was not saved.") from error
    if outcome == "saved":
        return None
    job._state.step_calls += (("fail_step", arguments),)
    log_job(
        logging.WARNING,
        job,
        "step %r %s in its attempt %d: %s",
        name,
        "has failed for good" if outcome == "failed" else "will be retried after a failure",
        attempts,
        text.partition("\n")[0],
        exc_info=(type(error), error, from_handler(error)),
        exc_text=log_text,
    )
    if outcome == "failed":
        return str(failure)
    backoff: timedelta = delay
    return error.delay if isinstance(error, Retry) and error.delay is not None else backoff
