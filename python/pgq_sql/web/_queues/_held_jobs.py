"""The page of the jobs that a worker held when it stopped reporting."""

from __future__ import annotations

from starlette.requests import Request
from starlette.responses import Response

from .._common._queries import PAGE, dropped_queues, integer, page_by_key, select
from .._common._render import render

# A job has the worker's lease until a sweep recovers it. After that, only its error history names
# the worker, with one of the two errors that the SQL function _expiry_errors writes.
_HELD = """(
  select job_id, queue, attempt, lease_until as lease_end, false as recovered
  from {schema}.jobs
  where worker = %(name)s::text and lease_until is not null
  union all
  select job_id, queue, attempt, failed_at, true
  from {schema}.job_errors
  where worker = %(name)s::text
    and (error = 'lease expired' or starts_with(error, 'max_run_time of '))
) held
where job_id > %(after)s::bigint
order by job_id, lease_end desc limit %(n)s::integer"""
_COLUMNS = ("distinct on (job_id) job_id", "queue", "attempt", "lease_end", "recovered")


def held_jobs(request: Request) -> Response:
    """List the jobs whose lease a worker has, or had until it expired."""
    name = request.query_params.get("name", "")
    after = integer("after", request.query_params.get("after", "0"))
    rows = select(request, _COLUMNS, _HELD, name=name, after=after, n=PAGE + 1)
    jobs, following = page_by_key(rows, "job_id")
    dropped = dropped_queues(request, (job["queue"] for job in jobs))
    return render(request, "held_jobs", worker=name, jobs=jobs, dropped=dropped, next=following)
