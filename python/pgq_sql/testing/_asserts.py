"""Assertions about enqueued jobs."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Any, Protocol, runtime_checkable

from .._task_names import task_name
from ..client import Client
from ..client._internal import database_of
from ..models import JobState, Unreadable
from ..words import State

if TYPE_CHECKING:
    from ..tasks import Call, Task

FINAL_STATES = frozenset({"dead", "done", "cancelled"})

PAGE_SIZE = 1000
MAX_LISTED = 20
MAX_WIDTH = 200


@runtime_checkable
class DjangoTask(Protocol):
    """A task of `django.tasks`."""

    @property
    def module_path(self) -> str:
        """The name by which a job refers to the task."""


def every_job(
    client: Client,
    *,
    queue: str | None = None,
    state: State | None = None,
    payload_has: object = None,
) -> Iterator[JobState]:
    """Yield the jobs from every page of `list_jobs`."""
    after = 0
    while page := client.list_jobs(
        queue=queue, state=state, payload_has=payload_has, after=after, n=PAGE_SIZE
    ):
        yield from page
        after = page[-1].job_id


def enqueued(
    client: Client,
    queue: str | None = None,
    *,
    task: Task[..., Any, Any] | DjangoTask | Call | str | None = None,
    payload: object = None,
    payload_has: object = None,
    state: State | None = None,
) -> list[JobState]:
    """Return the matching jobs in id order: those in `state`, or by default all unfinished ones.

    `payload` must equal the whole payload after a round trip through the database. `payload_has`
    matches part of it, as in `list_jobs`. A filter that is None matches every job.

    `task` is a task or its name. `task.prepare(...)` also provides the default for `payload`.
    """
    name, payload = _task_filter(task, payload)
    part = payload if payload_has is None else payload_has
    jobs = [
        job
        for job in every_job(client, queue=queue, state=state, payload_has=part)
        if state is not None or job.state not in FINAL_STATES
        if name is None or task_name(job.headers) == name
    ]
    if payload is not None:
        whole = _stored(client, payload)
        jobs = [job for job in jobs if job.payload == whole]
    return jobs


def assert_enqueued(
    client: Client,
    queue: str | None = None,
    *,
    task: Task[..., Any, Any] | DjangoTask | Call | str | None = None,
    payload: object = None,
    payload_has: object = None,
    state: State | None = None,
    n: int | None = None,
) -> list[JobState]:
    """Assert that at least one job matches, or exactly `n`, and return the matching jobs.

    See `enqueued` for the filters.
    """
    __tracebackhide__ = True
    jobs = enqueued(client, queue, task=task, payload=payload, payload_has=payload_has, state=state)
    if bool(jobs) if n is None else len(jobs) == n:
        return jobs
    name, payload = _task_filter(task, payload)
    wanted = _describe_filter(n, queue, payload, payload_has, state)
    wanted += f" for task {name}" if name else ""
    raise AssertionError(
        f"expected {wanted}, found {len(jobs) or 'none'}\n{_describe_jobs(client, jobs)}"
    )


def assert_not_enqueued(
    client: Client,
    queue: str | None = None,
    *,
    task: Task[..., Any, Any] | DjangoTask | Call | str | None = None,
    payload: object = None,
    payload_has: object = None,
    state: State | None = None,
) -> None:
    """Assert that no job matches. See `enqueued` for the filters."""
    __tracebackhide__ = True
    assert_enqueued(
        client, queue, task=task, payload=payload, payload_has=payload_has, state=state, n=0
    )


def _task_filter(
    task: Task[..., Any, Any] | DjangoTask | Call | str | None, payload: object
) -> tuple[str | None, object]:
    """Return the task name and the payload to match."""
    if task is None or isinstance(task, str):
        return task, payload
    if isinstance(task, DjangoTask):
        return task.module_path, payload
    if callable(task):
        return task.name, payload
    return task.task.name, task.payload if payload is None else payload


def _stored(client: Client, payload: object) -> object:
    """Return `payload` after passing it through the client's encoder, jsonb and the decoder."""
    database = database_of(client)
    ((stored,),) = database.query("select %(payload)s::jsonb", payload=database.encode(payload))
    return stored


def _describe_filter(
    n: int | None, queue: str | None, payload: object, payload_has: object, state: State | None
) -> str:
    words = ["a" if n is None else "no" if n == 0 else str(n)]
    words += [state] if state else []
    words.append("job" if n in (None, 1) else "jobs")
    words += [f"in {queue}"] if queue else []
    words += [f"with payload {_abbreviate(payload)}"] if payload is not None else []
    words += [f"whose payload has {_abbreviate(payload_has)}"] if payload_has is not None else []
    return " ".join(words)


def _describe_jobs(client: Client, found: Sequence[JobState]) -> str:
    """List the database's jobs, including finished ones, to help the reader spot a near match."""
    jobs = list(islice(every_job(client), MAX_LISTED + 1))
    if not jobs:
        return "the database has no jobs"
    ids = {job.job_id for job in found}
    lines = [
        f"{'*' if job.job_id in ids else ' '} {_describe_job(job)}" for job in jobs[:MAX_LISTED]
    ]
    if len(jobs) > MAX_LISTED:
        lines.append("  and more")
    return "\n".join(["jobs in the database:", *lines])


def _describe_job(job: JobState) -> str:
    line = f"job {job.job_id} in {job.queue}, {job.state}"
    if job.state == "scheduled":
        line += f" for {job.run_at:%Y-%m-%d %H:%M:%S}Z"
    if job.last_error:
        line += f" ({job.last_error.partition(chr(10))[0][:MAX_WIDTH]})"
    return f"{line}: {_abbreviate(job.payload)}"


def _abbreviate(value: object) -> str:
    if isinstance(value, Unreadable):
        text = f"(unreadable) {value.text}"
    else:
        text = json.dumps(value, ensure_ascii=False, default=repr)
    return text if len(text) <= MAX_WIDTH else f"{text[: MAX_WIDTH - 1]}…"
