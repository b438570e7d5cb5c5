"""Runs one attempt of a Django task, and sends its signals."""

from __future__ import annotations

import inspect
import os
import socket
from contextlib import suppress
from traceback import format_exception
from typing import Any

from django.utils import timezone

from ..._db._statements import JsonText
from ...client import Client
from ...errors import NotAllowed
from ...tasks._codec import RESULT_ERROR
from ...worker import DeadLetter, Retry, RunningJob
from ...worker._internal import is_success, log_dropped_result, unfit_arguments
from ...worker._job._held_job import is_suspended
from ...worker._job._outcomes import members
from .._ack import without_atomic_ack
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
    # Unlike `dead_letter_on`, this does not apply to the crash of a child process.
    job._state.retries = backend.retry
    encode = job._state.convert_result
    assert encode is not None

    def encode_for_own_ack(returned: object) -> object:
        update(result, _return_value=(value := _stored_value(job, returned)))
        return encode(value)

    job._state.convert_result = encode_for_own_ack
    # After an ack in a `with` block, the job must not look as if its result had been dropped.
    job._state.transaction_result = JsonText("null")
    try:
        args = (*context, *result.args)
        _require_fit(task, job, args, result.kwargs)
        returned = task.call(*args, **result.kwargs)
        value = _stored_value(job, returned)
    except BaseException as error:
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


def _require_fit(
    task: base.Task[..., Any], job: RunningJob, args: tuple[object, ...], kwargs: dict[str, Any]
) -> None:
    """Leave the job to a worker of another release if the function cannot take its arguments."""
    # Another decorator may add or remove arguments, so the function inside it decides nothing.
    signature = inspect.signature(without_atomic_ack(task.func), follow_wrapped=False)
    try:
        signature.bind(*args, **kwargs)
    except TypeError as error:
        raise unfit_arguments(job, f"{task.module_path}: {error}") from None


def _stored_value(job: RunningJob, returned: object) -> object:
    """Return a task's return value as JSON, or else the reason why it cannot be stored."""
    try:
        return as_json(returned)
    except Exception as error:
        if not is_success(returned):  # the task lacks a `raise` or an `await`, or is a generator
            job._state.retries = False
            raise
        # The work is done, so the job must neither fail nor run again.
        reason = f"the return value is not JSON: {type(error).__name__}: {error}"
        if not job._claim.is_acked:  # `atomic_ack` has converted the same value
            log_dropped_result(job, reason)
        return {RESULT_ERROR: reason}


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
