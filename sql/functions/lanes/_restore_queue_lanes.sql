-- _restore_queue_lanes: adds each missing lane of a queue that has jobs.
--
-- Notes:  Reads one job per lane. A lane is missing if a producer committed after drop_queue.
create or replace function _restore_queue_lanes(queue_id bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  used bigint := _first_lane(queue_id) - 1;
begin
  loop
    select j.lane_id into used
    from job j
    where j.lane_id > used and j.lane_id <= _last_lane(queue_id) and j.lane_id > 0
    order by j.lane_id
    limit 1;
    exit when not found;
    continue when exists (select from lane l where l.id = used);
    perform _add_lane(used, bool_or(j.group_key is not null), bool_or(j.linked is true))
    from job j where j.lane_id = used and j.lane_id > 0 having count(*) > 0;
  end loop;
end
$$;
