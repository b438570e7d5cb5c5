"""Runs one attempt of a Django task, and sends its signals."""

from __future__ import annotations

import os
import socket
from contextlib import suppress
from traceback import format_exception
from typing import Any

from django.utils import timezone

from ...client import Client
from ...errors import NotAllowed
from ...worker import DeadLetter, Retry, RunningJob
from ...worker._job._held_job import is_suspended
from ...worker._job._outcomes import members
from .._failures import is_final
from ._api import base
from ._backport import send
from ._jobs import as_json
from ._options import ConfiguredBackend
from ._results import Status, read, result_of, snapshot_of, update


def run(
    task: base.Task[..., Any], backend: ConfiguredBackend, job: RunningJob, client: Client
) -> object:
    """Call the task and return its result as a JSON value."""
    result = _running_result(task, backend.alias, job, client)
    # A receiver's exception is logged, and does not change the outcome of the job.
    send("task_started", type(backend), result, robust=True)
    context = [base.TaskContext(task_result=result)] if task.takes_context else []
    retries = backend.retry
    encode = job._state.convert_result
    assert encode is not None

    def encode_for_own_ack(returned: object) -> object:
        update(result, _return_value=(value := as_json(returned)))
        return encode(value)

    job._state.convert_result = encode_for_own_ack
    try:
        returned = task.call(*context, *result.args, **result.kwargs)
        retries = False  # a retry for an invalid return value would repeat work that has been done
        value = as_json(returned)
    except BaseException as error:
        # Unlike `dead_letter_on`, this does not apply to the crash of a child process.
        job._state.retries = retries
        if job._claim.is_acked:
            _finish(result, backend, job, status=Status.SUCCESSFUL)
        elif is_final(error, job):
            kind = type(_reported(error))
            result.errors.append(
                base.TaskError(
                    exception_class_path=f"{kind.__module__}.{kind.__qualname__}",
                    traceback="".join(format_exception(error)),
                )
            )
            # Django's own receiver logs the exception that is being handled.
            _finish(result, backend, job, status=Status.FAILED)
        raise
    _finish(result, backend, job, status=Status.SUCCESSFUL, _return_value=value)
    return value


def _running_result(
    task: base.Task[..., Any], alias: str, job: RunningJob, client: Client
) -> base.TaskResult[..., Any]:
    # A claim returns neither the worker's label nor the error history. Most jobs need no query.
    known: dict[str, Any] = {"worker": f"{socket.gethostname()}:{os.getpid()}"}
    if task.takes_context or job.last_error is not None:
        with suppress(NotAllowed):
            if stored := read(client, job.job_id):
                known = {"worker": stored.worker, "errors": stored.errors}
    running = snapshot_of(job, state="running", started_at=job.observed_at, **known)
    return result_of(task, alias, running)


def _reported(error: BaseException) -> BaseException:
    """Return an outcome without the group around it, as the job's stored error has it."""
    inner = members(error)
    return inner[0] if len(inner) == 1 and isinstance(inner[0], DeadLetter | Retry) else error


def _finish(
    result: base.TaskResult[..., Any], backend: ConfiguredBackend, job: RunningJob, **values: object
) -> None:
    if is_suspended(job):
        return  # the job waits, and will run again
    # Another attempt decides the outcome of a job whose lease is lost.
    if not job.lost or job._claim.is_acked:
        now = timezone.now()
        update(result, finished_at=max(now, result.last_attempted_at or now), **values)
        send("task_finished", type(backend), result, robust=True)
