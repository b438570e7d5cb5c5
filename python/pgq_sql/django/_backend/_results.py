"""Builds Django's `TaskResult` from a job and its error history."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, fields, replace
from datetime import datetime
from typing import Any

from ...client import Client
from ...errors import JobFailed, ResultNotKept
from ...models import FailedAttempt
from ...tasks._codec import RESULT_ERROR
from ._api import base
from ._jobs import ENQUEUED_AT, RUN_AFTER, Codec, project_time, time_in

Status = base.TaskResultStatus

STATUSES = {
    "running": Status.RUNNING,
    "done": Status.SUCCESSFUL,
    "dead": Status.FAILED,
    "cancelled": Status.FAILED,
}
"""The status for each state of a job. That of any other state is READY."""

NO_EXCEPTION = f"{JobFailed.__module__}.{JobFailed.__qualname__}"
"""The class that is reported for a failure without an exception, such as an expired lease."""

_NO_RESULT = {RESULT_ERROR: "stored no result, which may have exceeded the queue's max_payload"}

_TRACEBACK = re.compile(
    r"^(  \+ Exception Group )?Traceback \(most recent call last\):$", re.MULTILINE
)


class TaskResult(base.TaskResult):  # type: ignore[type-arg]
    """Django's result, for a job that may be done although it has stored no return value."""

    __slots__ = ()

    @property
    def return_value(self) -> Any:
        """The task's return value. Raises ResultNotKept if that could not be stored."""
        value = super().return_value
        if isinstance(value, dict) and value.keys() == {RESULT_ERROR}:
            raise ResultNotKept(f"job {self.id} is done, but {value[RESULT_ERROR]}")
        return value


@dataclass(frozen=True, kw_only=True)
class Snapshot:
    """What a result needs of a job, which may be claimed, stored or in a dead letter."""

    job_id: int
    state: str
    queue: str
    headers: Any
    payload: Any
    attempt: int = 0
    priority: int | None = None
    worker: str | None = None
    enqueued_at: datetime | None = None
    started_at: datetime | None = None
    ended_at: datetime | None = None
    reason: str | None = None
    result: Any = None
    errors: Sequence[FailedAttempt] = ()


def snapshot_of(job: object, **others: Any) -> Snapshot:
    """Return a snapshot with the fields that a claimed or stored job has, and others."""
    names = [one.name for one in fields(Snapshot) if hasattr(job, one.name)]
    return Snapshot(**{name: getattr(job, name) for name in names} | others)


def read(client: Client, job_id: int) -> Snapshot | None:
    """Return a stored job, also if it has moved to a dead-letter queue."""
    if job := client.get_job(job_id):
        errors = client.get_job_errors(job_id) if job.last_error is not None else ()
        started_at = client.get_started_at(job_id) if job.attempt else None
        found = snapshot_of(job, errors=errors, started_at=started_at)
        return replace(found, result=_NO_RESULT) if _lacks_result(client, found) else found
    ended = client.get_result(job_id)
    if not (ended and ended.letter_id and (letter := client.get_job(ended.letter_id))):
        return None
    saved = letter.payload.get("restore_data") or {}
    return Snapshot(
        job_id=job_id,
        state="dead",
        priority=saved.get("priority"),
        enqueued_at=time_in(saved, "enqueued_at"),
        ended_at=letter.enqueued_at,
        errors=[one for one in client.get_job_errors(job_id) if one.failed_job_id == job_id],
        **{
            key: letter.payload[key] for key in ("queue", "headers", "payload", "attempt", "reason")
        },
    )


def _lacks_result(client: Client, job: Snapshot) -> bool:
    if job.state != "done" or job.result is not None:
        return False
    # A task that returns None stores JSON null, which only this call tells from no result.
    ended = client.get_result(job.job_id)
    return not (ended and ended.kept)


def result_of(task: base.Task[..., Any], alias: str, job: Snapshot) -> base.TaskResult[..., Any]:
    """Return the result for a job of the task. Raises InvalidArgument for a malformed payload."""
    status = STATUSES.get(job.state, Status.READY)
    errors = [_error(one) for one in job.errors]
    if job.state == "cancelled" or (status == Status.FAILED and not errors):
        text = f"the job is {job.state}" + (f": {job.reason}" if job.reason else "")
        errors.append(base.TaskError(exception_class_path=NO_EXCEPTION, traceback=text + "\n"))
    # Only a running or final attempt has a start time. For another, its end is the best estimate.
    times = [one.failed_at for one in job.errors if one.attempt] + [job.started_at]
    known = [time for time in times if time is not None]
    enqueued_at = time_in(job.headers, ENQUEUED_AT) or job.enqueued_at

    def after_enqueue(time: datetime | None) -> datetime | None:
        # The producer's clock may be ahead of the server's.
        return project_time(max(time, enqueued_at) if time and enqueued_at else time)

    result: base.TaskResult[..., Any] = TaskResult(
        task=_as_enqueued(task, alias, job),
        id=str(job.job_id),
        status=status,
        enqueued_at=project_time(enqueued_at),
        started_at=after_enqueue(min(known, default=None)),
        last_attempted_at=after_enqueue(job.started_at or max(known, default=None)),
        finished_at=after_enqueue(job.ended_at),
        backend=alias,
        errors=errors,
        worker_ids=_workers(job),
        **Codec().decode(job.payload),
    )
    update(result, _return_value=job.result)
    return result


def update(frozen: object, **values: object) -> None:
    """Set fields of one of Django's frozen objects, as its own backends do."""
    for name, value in values.items():
        with suppress(AttributeError):  # `_return_value` is private, so Django may remove it
            object.__setattr__(frozen, name, value)


def _as_enqueued(task: base.Task[..., Any], alias: str, job: Snapshot) -> base.Task[..., Any]:
    # Task.using() would reject a queue that the settings no longer list.
    clone = object.__new__(type(task))
    update(clone, **{one.name: getattr(task, one.name) for one in fields(task)})
    priority = task.priority if job.priority is None else job.priority
    update(clone, backend=alias, queue_name=job.queue, priority=priority)
    update(clone, run_after=project_time(time_in(job.headers, RUN_AFTER)))
    return task if clone == task else clone


def _error(failed: FailedAttempt) -> base.TaskError:
    path = failed.details.get("exception") if isinstance(failed.details, dict) else None
    text = failed.error or ""
    # The worker stores the exception's type and message before the traceback.
    start = found.start() if (found := _TRACEBACK.search(text)) else 0
    return base.TaskError(
        exception_class_path=path if isinstance(path, str) else NO_EXCEPTION,
        traceback=text[start:] + "\n",
    )


def _workers(job: Snapshot) -> list[str]:
    """Return one label for each attempt, which is empty if the error history has dropped it."""
    labels = {one.attempt: one.worker for one in job.errors}
    if job.worker:
        labels[job.attempt] = job.worker
    return [labels.get(attempt) or "" for attempt in range(1, job.attempt + 1)]
