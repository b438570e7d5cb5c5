"""Assertions about enqueued jobs."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Any, Protocol, runtime_checkable

from .._db._caller_transaction import Current, Joinable
from .._text._task_names import task_name
from ..client import AsyncClient, Client
from ..client._internal import database_of, joining
from ..models import JobState, Unreadable
from ..words import State
from ._payloads import matches_as_call, may_hold_model
from ._transactions import Transaction, find
from ._uncommitted import invisible_jobs, open_producers, wait_for_commits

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
    after: int = 0,
) -> Iterator[JobState]:
    """Yield the jobs from every page of `list_jobs`."""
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
    conn: Joinable | None = None,
) -> list[JobState]:
    """Return the matching jobs in id order: those in `state`, or by default all unfinished ones.

    `payload` must equal the whole payload after a round trip through the database. `payload_has`
    matches part of it, as in `list_jobs`. A filter that is None matches every job. Equal models in
    the arguments of a task match, whichever of their fields were set.

    `task` is a task or its name. `task.prepare(...)` also provides the default for `payload`.

    With `conn`, the query runs in that transaction. The default is the default connection of the
    task or the client. Jobs that another transaction has not committed are not returned.
    """
    client = _in_transaction(client, task, conn)
    name, payload = _task_filter(task, payload)

    def candidates(part: object) -> Iterator[JobState]:
        for job in every_job(client, queue=queue, state=state, payload_has=part):
            is_live = state is not None or job.state not in FINAL_STATES
            if is_live and name in (None, task_name(job.headers)):
                yield job

    jobs = list(candidates(payload if payload_has is None else payload_has))
    whole = None if payload is None else _stored(client, payload)
    if payload is not None:
        jobs = [job for job in jobs if job.payload == whole]
    part = None if payload_has is None else _stored(client, payload_has)
    if may_hold_model(whole) or may_hold_model(part):
        calls = [job for job in candidates(None) if matches_as_call(job, whole, part)]
        by_id = {job.job_id: job for job in (*jobs, *calls)}
        jobs = [by_id[job_id] for job_id in sorted(by_id)]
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
    conn: Joinable | None = None,
) -> list[JobState]:
    """Assert that at least one job matches, or exactly `n`, and return the matching jobs.

    With `n`, issues `UncommittedJobsWarning` if another transaction has uncommitted enqueues that
    could change the count. See `enqueued` for the other arguments.
    """
    __tracebackhide__ = True
    client = _in_transaction(client, task, conn)
    queues = ["*" if queue is None else queue]
    if n is not None:
        wait_for_commits(client, queues)
    jobs = enqueued(client, queue, task=task, payload=payload, payload_has=payload_has, state=state)
    if bool(jobs) if n is None else len(jobs) == n:
        return jobs
    name, payload = _task_filter(task, payload)
    wanted = _describe_filter(n, queue, payload, payload_has, state)
    wanted += f" for task {name}" if name else ""
    raise AssertionError(
        f"expected {wanted}, found {len(jobs) or 'none'}\n{_describe_jobs(client, jobs)}"
    ) from (invisible_jobs(producers) if (producers := open_producers(client, queues)) else None)


def assert_not_enqueued(
    client: Client,
    queue: str | None = None,
    *,
    task: Task[..., Any, Any] | DjangoTask | Call | str | None = None,
    payload: object = None,
    payload_has: object = None,
    state: State | None = None,
    conn: Joinable | None = None,
) -> None:
    """Assert that no job matches. This is `assert_enqueued` with `n=0`."""
    __tracebackhide__ = True
    client = _in_transaction(client, task, conn)
    assert_enqueued(
        client, queue, task=task, payload=payload, payload_has=payload_has, state=state, n=0
    )


def default_connections(client: Client | AsyncClient, task: Any) -> list[Current | None]:
    """Return the default connections of the task's registry and of the client."""
    registry = getattr(getattr(task, "task", task), "_registry", None)
    return [registry and registry._clients.current, database_of(client).current]


def _in_transaction(client: Client, task: object, conn: object) -> Client:
    """Return a client that runs in the test's transaction, or else on its own connections."""
    if conn is None and (current := database_of(client).current) is not None:
        conn = getattr(current, "__self__", None)
        conn = conn if isinstance(conn, Transaction) else None  # a helper has already chosen
    transaction = find(conn, default_connections(client, task))
    return joining(client, transaction.current if transaction else None)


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
