"""The job search, the page of a job, and dead jobs by error."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import get_args

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response

from .._sql_interface import FUNCTIONS
from .._task_names import MAX_SHOWN
from ..errors import InvalidArgument, QueueNotFound, UnknownOption, VersionMismatch
from ..words import State
from . import _filter, _format
from ._actions import offered
from ._database import describe
from ._graph import related_jobs
from ._queries import (
    BOUND,
    PAGE,
    Row,
    client_of,
    has_release,
    integer,
    page_by_key,
    page_by_position,
    queue_names,
    select,
)
from ._render import redirect, render

_JSON_COLUMNS = ("payload", "headers", "progress", "result", "details")
_PREVIEW = 200
_TASK = f"""left(case
  when jsonb_typeof(headers -> 'task') = 'string' then headers ->> 'task'
  when payload ->> 'schema' = 'pgq_sql.dead-letter.v1'
    and jsonb_typeof(payload -> 'headers' -> 'task') = 'string' then payload -> 'headers' ->> 'task'
  end, {MAX_SHOWN + 1})"""
_DEAD_PER_QUEUE = 100


def _columns(request: Request, function: str, length: int = _format.MAX_JSON) -> list[str]:
    """Select JSON as truncated text. Hidden values never leave the database."""
    value = "null::text" if request.state.hide_payloads else f"left({{0}}::text, {length + 1})"
    columns = [
        f"{value.format(name)} as {name}" if name in _JSON_COLUMNS else name
        for name in FUNCTIONS[function].columns
    ]
    if "headers" in FUNCTIONS[function].columns:
        columns.append(f"{'null::text' if request.state.hide_payloads else _TASK} as task")
    return columns


def search(request: Request) -> Response:
    """List the jobs that match the filter in the URL."""
    if wanted := request.query_params.get("id"):
        return redirect(request, f"/jobs/{integer('The job id', wanted.strip('# '))}")
    given = _filter.conditions(request)
    after = integer("after", request.query_params.get("after", "0"))
    page = partial(
        render,
        request,
        "jobs",
        given=given,
        inputs=_filter.inputs(request),
        states=get_args(State),
        queue_names=queue_names(request),
    )
    try:
        job_filter = _filter.as_json(request)
        columns = _columns(request, "find_jobs", _PREVIEW)
        source = "{schema}.find_jobs(%(filter)s::jsonb, %(after)s::bigint, %(n)s::integer)"
        rows = select(request, columns, source, filter=job_filter, after=after, n=PAGE + 1)
    except (HTTPException, InvalidArgument, QueueNotFound, UnknownOption) as error:
        problem = error.detail if isinstance(error, HTTPException) else describe(error)[1]
        return page(status=400, live=False, problem=problem, next=None)
    jobs, following = page_by_key(rows, "job_id")
    count, states = len(jobs), {row["state"] for row in jobs}
    if after or following:
        if "state" not in given:
            states = set(get_args(State))  # other pages can have jobs in any state
        source = "{schema}.count_matching(%(filter)s::jsonb, %(bound)s::integer) n"
        count = select(request, ["n"], source, filter=job_filter, bound=BOUND)[0]["n"]
    return page(
        problem=None,
        jobs=jobs,
        preview=_PREVIEW,
        task_length=MAX_SHOWN,
        next=following,
        total=_format.jobs(count) if count < BOUND else f"{BOUND:,}+ jobs",
        actions=offered(request, states) if given else {},
    )


def find_job(request: Request) -> Row:
    """Return the job that the path names, or raise status 404."""
    job_id = integer("The job id", request.path_params["job_id"])
    source = "{schema}.get_job(%(id)s::bigint) where job_id is not null"
    if rows := select(request, _columns(request, "get_job"), source, id=job_id):
        return rows[0]
    if errors := client_of(request).get_job_errors(job_id):
        raise HTTPException(
            404, f"Job {job_id} went to a dead-letter queue, and is now job {errors[0].job_id}."
        )
    raise HTTPException(
        404,
        f"Job {job_id} has finished, was removed or never existed."
        " A queue keeps finished jobs only for its keep_done period, which is 0 by default.",
    )


def job(request: Request) -> Response:
    """Show a job, its failed attempts, its related jobs and why it is waiting."""
    found = find_job(request)
    job_id = found["job_id"]
    started_at = None
    with suppress(VersionMismatch):  # Release 0002 has no start times.
        started_at = client_of(request).get_started_at(job_id)
    source = "{schema}.get_job_errors(%(id)s::bigint)"
    return render(
        request,
        "job",
        job={**found, "started_at": started_at},
        task_length=MAX_SHOWN,
        errors=select(request, _columns(request, "get_job_errors"), source, id=job_id),
        external_ids=client_of(request).get_external_ids(job_id),
        reasons=client_of(request).explain_job(job_id),
        graph=related_jobs(request, job_id),
        actions=offered(request, {found["state"]}),
    )


def dead(request: Request) -> Response:
    """Count dead jobs and dead letters by error."""
    queue = request.query_params.get("queue") or None
    bound = BOUND if queue else _DEAD_PER_QUEUE
    counts = client_of(request).count_dead_by_error(queue, bound=bound)
    groups, following = page_by_position(request, counts)
    return render(
        request,
        "dead",
        queue=queue,
        queue_names=queue_names(request),
        groups=groups,
        next=following,
        bound=bound,
        can_select=has_release(request, "0003"),
        no_error=_filter.NO_ERROR,
    )
