"""The page of the jobs that a worker held when it stopped reporting."""

from __future__ import annotations

from starlette.requests import Request
from starlette.responses import Response

from .._common._queries import PAGE, dropped_queues, integer, page_by_key, select
from .._common._render import render

# A job has the worker's lease until a sweep recovers it. After that, only its error history names
# the worker, with one of the two errors that the SQL function _expiry_errors writes.
# A lease names only the label. If a live worker has it too, a current lease may be that worker's,
# unless it began before the other's last report or well before the live one's first.
_HELD = """(
  with shared as materialized (
    select greatest(e.last_seen_at, l.first_seen_at - interval '10 seconds') as since
    from (
      select max(last_seen_at) as last_seen_at from {schema}.workers
      where worker = %(name)s::text and state in ('silent', 'stopped') having count(*) > 0
    ) e, (
      select min(first_seen_at) as first_seen_at from {schema}.workers
      where worker = %(name)s::text and state in ('live', 'stalled') having count(*) > 0
    ) l
  )
  select job_id, queue, attempt, lease_until as lease_end, false as recovered
  from {schema}.jobs
  where worker = %(name)s::text and lease_until is not null
    and (state <> 'running' or not exists (
      select from shared where ({schema}.get_started_at(job_id) <= since) is not true))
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
