-- _sample_retrying_by_error: estimates the rows of count_retrying_by_error from a sample of all
-- live jobs.
--
-- Notes:  `count` and `exact` are those of _scale_sample.
create or replace function _sample_retrying_by_error(queue_ids bigint[])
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
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
begin
  return query
  select (select q.name from queue q where q.id = g.queue_id and q.current),
    _unambiguous_pattern(
      g.pattern, max(length(g.pattern)) over (partition by _without_causes(g.pattern))),
    s.count,
    (select _error_message(_retry_error(j.id, j.lease_until, j.last_error))
      from job j where j.id = g.job_id) collate "default",
    g.job_id, g.max_attempt, g.next_run_at, s.exact
  from (
    select _queue_of(j.lane_id) as queue_id,
      _error_group(_retry_error(j.id, j.lease_until, j.last_error)) as pattern, p.stride,
      count(*) as jobs, count(distinct p.page_start) as pages, max(j.id) as job_id,
      max(_failed_runs(j.id, j.attempt, j.last_error)) as max_attempt, min(j.due_at) as next_run_at
    from _sample_pages('job') p
    -- `offset 0` keeps the scan a TID range scan of one page.
    cross join lateral (
      select x.id, x.lane_id, x.attempt, x.lease_until, x.last_error,
        coalesce(_lease_end(x), x.run_at) as due_at, _may_have_substate(x, clock) as is_candidate
      from job x where x.ctid > p.page_start and x.ctid < p.page_end offset 0
    ) j
    where case when j.is_candidate and _queue_of(j.lane_id) = any (queue_ids)
      then _substate(j.id, clock) = 'retrying' end
    group by 1, 2, 3
  ) g
  cross join _scale_sample(g.jobs, g.pages, g.stride) s;
end
$$;
