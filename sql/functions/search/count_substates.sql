-- count_substates: counts the jobs that are retrying, sleeping or awaiting a signal.
--
-- Raises: JQ001 no such queue; as _check_bound.
create or replace function count_substates(queue text default null, bound integer default 1000)
returns setof substate_count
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
  queue_ids bigint[];
begin
  perform _check_bound(bound);
  if queue is null then
    queue_ids := array(select q.id from queue q where q.current);
  else
    queue_ids := array[(_find_queue(queue)).id];
  end if;
  return query
  select (select q.name from queue q where q.id = s.queue_id and q.current),
    count(*) filter (where s.substate = 'retrying'),
    count(*) filter (where s.substate = 'sleeping'),
    count(*) filter (where s.substate = 'awaiting_signal'),
    bool_and(s.job_id is not null)
  from _scan_substates(queue_ids, bound, waits => true) s
  group by s.queue_id
  order by 1;
  if not found and queue is not null then
    return query select queue, 0::bigint, 0::bigint, 0::bigint, true;
  end if;
end
$$;

comment on function count_substates is $comment$
Counts the jobs that are retrying, sleeping or awaiting a signal.

These substates select some of the `ready` and `scheduled` jobs. A job has at most one.

- `retrying`: The job's last attempt failed or its lease expired, and it waits for the next attempt.
  A release is not an attempt, so it does not change this, unless it follows a failure that
  `save_retry_state` has recorded. A redriven job is not retrying, nor is one that waits to repeat
  a step with its own `max_attempts`.
- `sleeping`: The job was released until the end of a sleep.
- `awaiting_signal`: The job was released until a signal, whether or not it also sleeps.

Arguments:
  queue: The queue to count. Null means all queues that have such a job or an inexact count.
  bound: How many due jobs and how many scheduled jobs to read per priority, at least 1. At this
    limit, `exact` is false and the counts are lower bounds, which include a sample of further jobs.

Errors: JQ001, 22023.

Example:
  select pgq_sql.retry(job_id => 1, token => 1, error => 'timeout');
  select retrying, sleeping, exact from pgq_sql.count_substates('emails');
  -- 1 | 0 | t
$comment$;
