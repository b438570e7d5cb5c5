"""Runs the job of a task. Only workers import this module."""

from __future__ import annotations

import logging
from contextlib import nullcontext, suppress
from datetime import datetime, timedelta
from functools import partial
from typing import Any

import psycopg

from .. import DeadLetter, InvalidJson, RunningJob, Snooze
from ..worker._internal import (
    RecordedRetry,
    Unstorable,
    can_store,
    context_of,
    describe,
    encoding_problem,
    from_handler,
    json_text,
    log_job,
    unfit_arguments,
)
from . import _json, _stored
from ._base import BaseTask, postponements
from ._copies import own_copies
from ._request import JobRun, NextRun, Request
from ._saved import Saved
from .exceptions import EncodeError, Ignore

SMALL_RESULT = 1000
"""The length of a result's JSON text that any usual `max_payload` allows."""


def run(task: BaseTask, job: RunningJob, outcomes: _stored.Outcomes) -> object:
    """Run the task and its hooks. Return the job's result, or raise what decides its outcome."""
    with own_copies() if context_of(job).shares_process else nullcontext():
        return _run(task, job, outcomes)


def _run(task: BaseTask, job: RunningJob, outcomes: _stored.Outcomes) -> object:
    header, saved = _stored.own_part(job.headers), _read_saved(job)
    request = _runnable_request(task, job, saved, header)
    job_run = JobRun(report=partial(_report, saved), has_timed_out=lambda: job._state.timed_out)
    ignores_result = header.get("ignore_result", task.ignore_result)
    if not ignores_result:
        job._state.convert_ack_result = partial(_encode_result, job, saved)
        job._state.convert_framework_result = partial(_encode_for_atomic_ack, job, saved)
    encoded: object = None

    def keep_result(value: object) -> None:
        nonlocal encoded
        outcomes[job.job_id] = value, "SUCCESS"
        if value is None:
            # Do not warn of a dropped result if the task returns None after its ack.
            job._state.gave_result = True
        # This precedes the hooks, which may change the value.
        if not ignores_result:
            encoded = _encode_result(job, saved, value)

    try:
        outcome = task._run_once(request, job_run, keep_result)
    except postponements():
        raise
    except Ignore:
        outcomes[job.job_id] = _stored.reported(saved.values) or (None, "IGNORED")
        saved.note_ignored()
        return _stored.IGNORED
    except Exception as error:
        outcomes[job.job_id] = error, "FAILURE"
        saved.note_failure(_stored.encode_exception(error))
        raise
    except BaseException as error:
        # The queue's retries must not repeat a task that ends with an exception such as
        # CancelledError. KeyboardInterrupt is how the worker stops a task in a child process.
        if not isinstance(error, KeyboardInterrupt):
            job._state.retries = False
        raise
    if not isinstance(outcome, NextRun):
        return encoded
    outcomes.pop(job.job_id, None)  # a hook may have called `retry` after the task's return
    raise _retry(job, saved, outcome)


def _runnable_request(
    task: BaseTask, job: RunningJob, saved: Saved, header: dict[str, Any]
) -> Request:
    """Return the request of this run, or raise what keeps the task from starting."""
    if _has_expired(job, header.get("expires")):
        raise DeadLetter(_stored.EXPIRED)
    if saved.is_revoked:
        raise DeadLetter(_stored.REVOKED)
    request = _request(task, job, saved)
    fits_inner = header.get("fits_inner", False) and "call" not in saved.values
    if misfit := task._misfit(request.args, request.kwargs, inner=fits_inner):
        raise unfit_arguments(job, f"the arguments do not fit task {task.name}: {misfit}")
    return request


def _read_saved(job: RunningJob) -> Saved:
    try:
        return Saved(job)
    except psycopg.OperationalError as error:
        # This exception would make the job dead, although its task has not started.
        log_job(logging.WARNING, job, "snoozed, because its retries cannot be read: %s", error)
        raise Snooze(timedelta(seconds=1)) from error


def _has_expired(job: RunningJob, expires: str | float | None) -> bool:
    """The option `expires_in` would not do, because it limits the end of a job."""
    if isinstance(expires, str):
        return job.observed_at > datetime.fromisoformat(expires)
    return expires is not None and job.observed_at > job.enqueued_at + timedelta(seconds=expires)


def _request(task: BaseTask, job: RunningJob, saved: Saved) -> Request:
    changed_call = saved.values.get("call")
    args, kwargs = (
        _first_call(job) if changed_call is None else _stored.decode_call(changed_call, ())
    )
    headers = _json.decode(job.headers or {})
    return Request(
        id=_stored.own_part(headers).get("id", f"{_stored.JOB_PREFIX}{job.job_id}"),
        task=task.name,
        args=args,
        kwargs=kwargs,
        retries=saved.retries,
        headers={key: one for key, one in headers.items() if key not in ("task", _stored.KEY)},
        delivery_info={"routing_key": job.queue},
        called_directly=False,
    )


def _first_call(job: RunningJob) -> tuple[list[Any], dict[str, Any]]:
    return _stored.decode_call(job.payload, _stored.own_part(job.headers).get("positional", ()))


def _report(saved: Saved, state: str, meta: object) -> None:
    saved.report(_stored.encode_report(state, meta))


def _encode_for_atomic_ack(job: RunningJob, saved: Saved, value: object) -> object:
    """Return the result to store. No value keeps the task's transaction from committing."""
    convert = job._state.convert_result
    plain = convert(value) if convert else value
    # A handle would take a value in one of the adapter's own forms for something else.
    if (
        isinstance(plain, Unstorable)
        or _stored.is_wrapped_result(plain)
        or plain == _stored.IGNORED
    ):
        return _encode_result(job, saved, value)
    with suppress(InvalidJson):  # the worker then drops the result, and logs the cause
        _note_droppable_result(saved, json_text(plain))
    return plain  # SQL and `client.wait` then read the value itself


def _encode_result(job: RunningJob, saved: Saved, value: object) -> dict[str, Any]:
    """Return the result to store. No value fails a task that has done its work."""
    try:
        encoded = _json.encode({"result": value})
        text = json_text(encoded)  # jsonb cannot store every JSON value
    except Exception as error:
        return _drop_result(job, error)
    if problem := encoding_problem(text, saved.encoding):
        return _drop_result(job, EncodeError(problem))
    _note_droppable_result(saved, text)
    return encoded


def _note_droppable_result(saved: Saved, text: str) -> None:
    if len(text) > SMALL_RESULT or not can_store(text, saved.encoding):
        # A worker cannot read max_payload. If the database drops or rejects the result, the worker
        # logs that, and this note tells a handle that there was one.
        saved.note_result()


def _drop_result(job: RunningJob, error: Exception) -> dict[str, Any]:
    log_job(logging.WARNING, job, "result dropped: %s", error)
    return _stored.dropped_result(error)


def _retry(job: RunningJob, saved: Saved, next_run: NextRun) -> Snooze:
    """Save and log a retry. A snooze uses no attempt, so max_attempts limits only the crashes."""
    values = _for_next_run(job, next_run)
    if (cause := next_run.cause) is None:
        saved.add_retry(values, None)
        log_job(logging.WARNING, job, "%s", next_run.retry)
        return Snooze(next_run.delay)

    text, _, log_text = describe(cause)
    is_recorded = saved.add_retry(values, text)
    log_job(
        logging.WARNING,
        job,
        "%s: %s",
        next_run.retry,
        text.partition("\n")[0],
        exc_info=(type(cause), cause, from_handler(cause)),
        exc_text=log_text,
    )
    return RecordedRetry(next_run.delay) if is_recorded else Snooze(next_run.delay)


def _for_next_run(job: RunningJob, next_run: NextRun) -> dict[str, Any]:
    """Return the values to save for a retry. The arguments are saved only if they differ."""
    values: dict[str, Any] = {}
    if next_run.retry.exc is not None:
        values["retried_for"] = _stored.encode_exception(next_run.retry.exc)
    first, _ = _stored.encode_call((), *_first_call(job))
    call, _ = _stored.encode_call((), next_run.args, next_run.kwargs)
    if call != first:
        values["call"] = call
    return values
