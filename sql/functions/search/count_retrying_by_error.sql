-- count_retrying_by_error: counts the retrying jobs that match a filter, by their last error.
--
-- Raises: as _check_job_filter and _check_bound.
-- Notes:  The private key `_sample`, alone or with `queue`, gives the dashboard the rows of
--         _sample_retrying_by_error. Its role cannot call a private function. With the private
--         key `_by_message`, `pattern` is the whole message.
create or replace function count_retrying_by_error(
  filter jsonb default '{}',
  bound integer default 1000
)
returns table (
  queue text,
  pattern text,
  count bigint,
  example text,
  job_id bigint,
  max_attempt integer,
  next_run_at timestamptz,
  exact boolean
)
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
  by_message constant boolean := filter ? '_by_message';
  queue_ids bigint[];
  ids bigint[];
  inexact_queue_ids bigint[];
begin
  filter := _without_key(filter, '_by_message');
  perform _check_job_filter(_without_key(filter, '_sample'));
  perform _check_bound(bound);
  if filter ? 'queue' then
    queue_ids := _queue_ids(filter ->> 'queue');
  else
    queue_ids := array(select q.id from queue q where q.current);
  end if;
  if filter ? '_sample' then
    return query select * from _sample_retrying_by_error(queue_ids);
    return;
  end if;

  -- 1. Find the retrying jobs. A row without a job means that its queue has reached the bound.
  select coalesce(array_agg(s.job_id) filter (where s.substate = 'retrying'), '{}'),
    coalesce(array_agg(s.queue_id) filter (where s.job_id is null), '{}')
  into ids, inexact_queue_ids
  from _scan_substates(queue_ids, bound, waits => false) s;

  -- 2. Apply the filter's other keys. Its own `state` becomes also_state, so that a job must both
  -- match that and be retrying.
  if filter - 'queue' <> '{}' then
    ids := array(
      select s.job_id
      from _scan_jobs(
        filter || jsonb_build_object('state', 'retrying', 'also_state', filter -> 'state'), ids) s
      where s.matches);
  end if;

  -- 3. Count by queue and error pattern. The job with the highest id provides the example.
  return query
  select (select q.name from queue q where q.id = g.queue_id and q.current),
    _unambiguous_pattern(
      g.pattern, max(length(g.pattern)) over (partition by _without_causes(g.pattern))),
    g.count,
    (select _error_message(_retry_error(j.id, j.lease_until, j.last_error))
      from job j where j.id = g.job_id) collate "default",
    g.job_id, g.max_attempt, g.next_run_at, g.queue_id <> all (inexact_queue_ids)
  from (
    select _queue_of(j.lane_id) as queue_id,
      case when by_message then _error_message(_retry_error(j.id, j.lease_until, j.last_error))
        else _error_group(_retry_error(j.id, j.lease_until, j.last_error)) end as pattern,
      count(*) as count,
      max(j.id) as job_id, max(_failed_runs(j.id, j.attempt, j.last_error)) as max_attempt,
      min(coalesce(_lease_end(j), j.run_at)) as next_run_at
    from job j
    where j.id = any (ids)
    group by 1, 2
  ) g
  order by g.count desc, g.job_id desc;
end
$$;

comment on function count_retrying_by_error is $comment$
Counts retrying jobs by their last error, most frequent first.

Returns one row for each `queue` and `pattern`, which is as in `count_dead_by_error`. `example` is
the unchanged message of the job `job_id`. `max_attempt` is the highest number of attempts that a
job has used, counted as in `queue_metrics`, and `next_run_at` is the earliest time at which one is
due.

A filter with this `queue`, the `state` `retrying` and this `error_pattern` selects the jobs of a
row.

Arguments:
  filter: A JSON object, as in `find_jobs`.
  bound: As in `count_substates`. It limits the jobs that are read, whether or not they match.

Errors: JQ001, JQ005, 22023.

Example:
  select pgq_sql.retry(job_id => 1, token => 1, error => 'no user 42');
  select pattern, count, example from pgq_sql.count_retrying_by_error('{"queue": "emails"}');
  -- no user # | 1 | no user 42
$comment$;
