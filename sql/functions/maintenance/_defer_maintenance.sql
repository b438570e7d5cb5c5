-- _defer_maintenance: makes this session's next claim from a queue skip its maintenance, if that
-- would only advance the heads.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  The conditions are those under which _run_maintenance_steps neither sweeps nor fires
--         schedules. A session sweeps in each second, so the heads still advance once a second.
--         _set_next_maintenance needs extra_float_digits.
create or replace function _defer_maintenance(queue text)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set extra_float_digits = 1
as $$
declare
  clock constant timestamptz := _now();
  unix_time constant double precision := date_part('epoch', clock);
begin
  -- Any time within the interval makes _maintenance_is_due false.
  perform _set_next_maintenance(q.id, unix_time + _maintenance_interval() / 2)
  from queue q
  where q.name = _defer_maintenance.queue collate "C"
    and q.current
    -- The session has finished its sweep of the current second.
    and floor(_next_maintenance_at(q.id)) = _sweep_second(unix_time)
    and not exists (
      select
      from lane l
      cross join _watermark(l.id) m
      where l.id between _first_lane(q.id) and _last_lane(q.id) and _lane_sweep_is_due(m, clock)
      offset 0);
end
$$;
