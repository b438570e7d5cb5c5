-- _move_group_cursor: records the last group that round robin visited in a lane.
--
-- Locks:  the rows of group_cursor that it deletes (SKIP LOCKED).
-- Notes:  Every 64th step deletes the lane's earlier rows and those of the queue's removed lanes.
create or replace function _move_group_cursor(lane bigint, new_step bigint, key text)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  insert into group_cursor (lane_id, step, writer, group_key)
  values (lane, new_step, pg_current_xact_id()::text::bigint, key);
  if new_step % 64 = 0 then
    delete from group_cursor c
    where c.ctid = any (array(
      select x.ctid
      from group_cursor x
      where x.lane_id between _first_lane(_queue_of(lane)) and _last_lane(_queue_of(lane))
        and case when x.lane_id = lane then x.step < new_step
          else not exists (select from lane l where l.id = x.lane_id offset 0) end
      for update skip locked));
  end if;
end
$$;
