-- _search_state_index: returns the ids of up to n live jobs whose run_at fits a filter's states.
create or replace function _search_state_index(filter jsonb, n integer)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  states constant jsonb := filter -> 'state';
  queue_ids constant bigint[] := _queue_ids(filter ->> 'queue');
  first_lane bigint;
  last_lane bigint;
  ids bigint[] := '{}'::bigint[];
  -- One range of run_at covers all the states, so the caller must still test each job. Running jobs
  -- share the range of ready jobs, because no index may contain the lease.
  earliest constant timestamptz := case when states ?| '{ready,running,retrying}' then '-infinity'
    when states ?| '{scheduled,sleeping,awaiting_signal}' then _now() else 'infinity' end;
  latest constant timestamptz := case when states ?| '{waiting,suspended}' then 'infinity'
    when states ? 'scheduled' or states ?| _substate_names() then '294276-01-01 UTC'
    else _now() end;
begin
  -- Each queue that has had the name is one range of lanes. Without a name, one range has them all.
  for first_lane, last_lane in
    select _first_lane(q.id), _last_lane(q.id) from unnest(queue_ids) q (id)
    union all
    select 1, 9223372036854775807 where filter ->> 'queue' is null
  loop
    ids := ids || array(
      -- Find the lanes with one probe of job_claim each, since a dropped queue can have jobs but no
      -- row in lane.
      with recursive lanes (id) as (
        (
          select j.lane_id from job j
          where j.lane_id between first_lane and last_lane and j.lane_id > 0
          order by j.lane_id desc limit 1
        )
        union all
        select (
          select j.lane_id from job j
          where j.lane_id >= first_lane and j.lane_id < l.id and j.lane_id > 0
          order by j.lane_id desc limit 1)
        from lanes l where l.id is not null
      )
      select x.id
      from lanes l
      -- `offset 0` keeps one index range for each lane.
      cross join lateral (
        select j.id from job j
        where j.lane_id = l.id and j.lane_id > 0 and j.run_at between earliest and latest
        offset 0
      ) x
      limit n - cardinality(ids));
  end loop;
  return ids;
end
$$;
