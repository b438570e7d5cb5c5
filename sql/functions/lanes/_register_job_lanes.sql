-- _register_job_lanes: calls _register_producer for the lanes of the jobs and returns a safe
-- run_at.
--
-- Locks:  as _register_producer, for each lane.
create or replace function _register_job_lanes(ids bigint[])
returns timestamptz
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  lane bigint;
begin
  for lane in
    select distinct j.lane_id from job j where j.id = any (ids) order by 1
  loop
    perform _register_producer(lane);
  end loop;
  return _now();
end
$$;
