-- _next_queues: returns the ids of up to n queues that have lanes, jobs, dead jobs, rows of
-- dead_scan or dedup keys. It starts after the given id, and continues with the lowest id when it
-- has reached the highest.
--
-- Notes:  Every existing queue has a lane. A dropped queue costs nothing once its rows are gone.
create or replace function _next_queues(after bigint, n bigint)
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
  ids bigint[] := '{}'::bigint[];
  previous bigint := after;
  wrapped boolean := false;
begin
  while cardinality(ids) < n loop
    previous := least(
      (select _queue_of(l.id) from lane l where l.id > _last_lane(previous) order by l.id limit 1),
      (select _queue_of(j.lane_id) from job j
       where j.lane_id > _last_lane(previous) and j.lane_id > 0 order by j.lane_id limit 1),
      (select d.queue_id from dead_job d where d.queue_id > previous order by d.queue_id limit 1),
      (select s.queue_id from dead_scan s where s.queue_id > previous order by s.queue_id limit 1),
      (select k.queue_id from dedup k where k.queue_id > previous order by k.queue_id limit 1));
    exit when wrapped and (previous <= after) is not true;
    if previous is null then
      wrapped := true;
      previous := 0;
    else
      ids := ids || previous;
    end if;
  end loop;
  return ids;
end
$$;
