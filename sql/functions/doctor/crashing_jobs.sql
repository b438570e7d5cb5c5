-- crashing_jobs: returns the live jobs that keep crashing.
--
-- Notes:  A worker may call it, so it must return no payload, key or error text.
create or replace function crashing_jobs()
returns table (queue text, task text, job_id bigint, crashes integer)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  return query
  select q.name collate "default", nullif(j.task, ''), c.job_id, c.crashes
  from (
    select * from crash_count i
    where i.crashes >= _crashes_until_isolated()
    order by i.crashes desc
    limit 10000
  ) c
  cross join lateral (
    select x.lane_id, _tracked_task(x.headers -> 'task') as task
    from job x
    where x.id = c.job_id and _crash_count_applies(x, c.token, c.attempt)
      -- A job keeps its count while it is suspended or its queue is paused, but harms no worker.
      and (x.lease_until is not null or c.crashed_at > clock - interval '1 hour')
    offset 0
  ) j
  cross join lateral (
    select v.name from queue v where v.id = _queue_of(j.lane_id) and v.current offset 0
  ) q
  order by q.name, c.crashes desc, c.job_id;
end
$$;

comment on function crashing_jobs is $comment$
Returns the live jobs that have crashed three or more times in a row, as `max_crashes` counts.

`crashes` is that number, and `task` is the job's header `task` or null. The rows are ordered by
queue, with the most crashes first. A job with three crashes may only have shared its workers with
the job that kills them.

A job without a lease is omitted an hour after its last crash. The function examines the 10,000
highest counts.

Example:
  select count(*) from pgq_sql.crashing_jobs();
  -- 0
$comment$;
