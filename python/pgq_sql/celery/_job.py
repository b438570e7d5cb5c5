"""Runs the job of a task in a worker."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from datetime import datetime, timedelta
from typing import Any

import psycopg

import pgq_sql  # its attributes import the worker on first use

from ..tasks import Task, Tasks, current_job
from . import _json, _stored
from ._base import BaseTask, postponements
from ._request import NextRun, Request
from .exceptions import Ignore

log = logging.getLogger("pgq_sql.worker")

Outcomes = dict[int, tuple[object, str]]
"""The result or exception and the state of each job that has ended, by job id."""

_eager_outcomes: ContextVar[Outcomes] = ContextVar(__name__)


@contextmanager
def eager_outcomes() -> Iterator[Outcomes]:
    """Collect the outcomes of the jobs that eager mode runs during an enqueue."""
    token = _eager_outcomes.set({})
    try:
        yield _eager_outcomes.get()
    finally:
        _eager_outcomes.reset(token)


def register(task: BaseTask, tasks: Tasks) -> Task[..., Any, Any]:
    """Register and return the typed task whose jobs run `task`."""

    def handler(*_args: Any, **_kwargs: Any) -> Any:
        return _run(task, current_job())

    # A child process imports this module, and a reload is recognised by both names.
    handler.__module__, handler.__qualname__ = task.__module__, type(task).__name__
    return tasks.task(
        task.name,
        queue=task.queue or "default",
        dead_letter_on=(Exception, SystemExit),
        timeout=timedelta(seconds=task.time_limit) if task.time_limit else None,
        # A further attempt would repeat a task that has exceeded its limit.
        max_attempts=1 if task.time_limit else None,
    )(handler)


def _run(task: BaseTask, job: pgq_sql.RunningJob) -> object:
    header, saved = _stored.own_part(job.headers), _read_saved(job)
    if _has_expired(job, header.get("expires")):
        raise pgq_sql.DeadLetter(_stored.EXPIRED)

    outcomes = _eager_outcomes.get({})

    def encode_result(value: object) -> object:
        outcomes[job.job_id] = value, "SUCCESS"
        is_ignored = header.get("ignore_result", task.ignore_result)
        return None if is_ignored else _json.encode({"result": value})

    request = _request(task, job, saved)
    try:
        outcome = task._run_once(request, encode_result)
    except postponements():
        raise
    except Ignore:
        outcomes[job.job_id] = None, "IGNORED"
        return _stored.IGNORED
    except Exception as error:
        outcomes[job.job_id] = error, "FAILURE"
        job.set_progress({_stored.KEY: {**saved, "failed_with": _stored.encode_exception(error)}})
        raise
    if not isinstance(outcome, NextRun):
        return outcome

    outcomes.pop(job.job_id, None)  # the task may have returned after its call of `retry`
    job.set_progress({_stored.KEY: _for_retry(job, request, outcome)})
    log.warning("job %d (%s): %s", job.job_id, task.name, outcome.retry, exc_info=outcome.retry.exc)
    # A snooze uses no attempt, so the queue's max_attempts limits only the crashes.
    raise pgq_sql.Snooze(outcome.delay)


def _read_saved(job: pgq_sql.RunningJob) -> dict[str, Any]:
    """Return what the previous run has left."""
    try:
        return _stored.own_part(job.get_progress())
    except psycopg.OperationalError as error:
        # This exception would make the job dead, although its task has not started.
        log.warning("job %d is snoozed, because its progress cannot be read: %s", job.job_id, error)
        raise pgq_sql.Snooze(timedelta(seconds=1)) from error


def _has_expired(job: pgq_sql.RunningJob, expires: str | float | None) -> bool:
    """The option `expires_in` would not do, because it limits the end of a job."""
    if isinstance(expires, str):
        return job.observed_at > datetime.fromisoformat(expires)
    return expires is not None and job.observed_at > job.enqueued_at + timedelta(seconds=expires)


def _request(task: BaseTask, job: pgq_sql.RunningJob, saved: dict[str, Any]) -> Request:
    args, kwargs = _stored.decode_call(saved["call"], ()) if "call" in saved else _first_call(job)
    headers = _json.decode(job.headers or {})
    return Request(
        id=_stored.own_part(headers).get("id", f"{_stored.JOB_PREFIX}{job.job_id}"),
        task=task.name,
        args=args,
        kwargs=kwargs,
        retries=saved.get("retries", 0),
        headers={key: one for key, one in headers.items() if key not in ("task", _stored.KEY)},
        delivery_info={"routing_key": job.queue},
        called_directly=False,
    )


def _first_call(job: pgq_sql.RunningJob) -> tuple[list[Any], dict[str, Any]]:
    return _stored.decode_call(job.payload, _stored.own_part(job.headers).get("positional", ()))


def _for_retry(job: pgq_sql.RunningJob, request: Request, next_run: NextRun) -> dict[str, Any]:
    """Return what the next run needs to know. The arguments are saved only if they differ."""
    saved: dict[str, Any] = {"retries": request.retries + 1}
    if next_run.retry.exc is not None:
        saved["retried_for"] = _stored.encode_exception(next_run.retry.exc)
    first, _ = _stored.encode_call((), *_first_call(job))
    call, _ = _stored.encode_call((), next_run.args, next_run.kwargs)
    if call != first:
        saved["call"] = call
    return saved
