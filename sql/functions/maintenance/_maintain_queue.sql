-- _maintain_queue: runs the bounded maintenance of one queue during a claim, unless another session
-- has just done so.
--
-- Locks:  as _run_maintenance.
-- Raises: nothing.
-- Notes:  A session calls this again after 50 ms (_next_maintenance_at), or in its next claim if
--         work is left. Its first call in each second sweeps. Seconds begin 50 ms early, so that
--         schedules fire on time.
--         A watermark from the last 50 ms shows that maintenance has just run. It must be from the
--         current second, so that at least one session sweeps in each second.
--         extra_float_digits keeps the times exact that are stored as text in session settings.
create or replace function _maintain_queue(queue_id bigint)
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
  before constant double precision := _next_maintenance_at(queue_id);
  clock constant double precision := date_part('epoch', _now());
  this_second constant double precision := floor(clock + 0.05);
  sweep_due constant boolean := floor(before) <> this_second;
  next_at double precision := clock + 0.05;
  lanes_idle boolean;
begin
  perform set_config(_setting_name('behind'), '', true) where _head_is_behind();
  perform
  from lane l
  cross join _watermark(l.id) m
  where l.id between _first_lane(queue_id) and _last_lane(queue_id)
    and date_part('epoch', m.made_at) between greatest(clock, this_second) - 0.05 and next_at;
  if before = 0 or not found then
    -- More than nine lanes may include some for _remove_drained_lanes.
    select count(*) <= 9 and not bool_or(
      (m.busy or (m.tail, m.tail_id) < (m.head, m.head_id)) is true or exists (
        select from job j
        where j.lane_id = l.id
          and j.lane_id > 0
          and (j.run_at, j.id) >= (coalesce(m.tail, '-infinity'), coalesce(m.tail_id, 0))
          and j.run_at <= to_timestamp(clock)
        offset 0))
    into lanes_idle
    from lane l
    left join _watermark(l.id) m on m.head <= to_timestamp(clock)
    where l.id between _first_lane(queue_id) and _last_lane(queue_id);
    if (sweep_due or not lanes_idle) and _run_maintenance(queue_id, sweep_due, lanes_idle) then
      next_at := 0;
    elsif date_part('epoch', _now()) > clock + 0.025 then
      -- A single consumer needs time to work between long sweeps.
      next_at := date_part('epoch', _now()) + 0.05;
    end if;
  end if;
  perform set_config(_setting_name('tended') || '_' || queue_id, next_at::text, false);
end
$$;
