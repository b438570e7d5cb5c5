-- _exported_jobs: returns the live, dead and unexpired done jobs of the given queues.
--
-- Notes:  outcome is null unless the job is done. The export finds the side rows of a queue through
--         these ids, because those tables have no index by queue.
create or replace function _exported_jobs(queue_ids bigint[], clock timestamptz)
returns table (id bigint, outcome text)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return query
  select distinct on (x.id) x.id, x.outcome
  from unnest(queue_ids) q (id)
  cross join lateral (
    select j.id, null as outcome from job j
    where j.lane_id between _first_lane(q.id) and _last_lane(q.id) and j.lane_id > 0
    union all
    select d.id, null from dead_job d where d.queue_id = q.id
    union all
    select d.id, d.outcome from done_job d
    where d.queue_id = q.id and d.keep_until > clock
    offset 0
  ) x
  order by x.id;
end
$$;
