-- _maintain_for_claim: runs the bounded maintenance of one queue, unless another session is doing
-- so or has just done so. It returns whether the claim may proceed.
--
-- Locks:  as _try_sweep_lock and _run_maintenance_steps.
-- Raises: nothing.
-- Notes:  Call it if _maintenance_is_due. _set_next_maintenance needs extra_float_digits.
create or replace function _maintain_for_claim(queue_id bigint)
returns boolean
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
  clock constant double precision := date_part('epoch', _now());
  first_or_unfinished constant boolean := _next_maintenance_at(queue_id) = 0;
  -- A session's first call in each second sweeps.
  sweep_due constant boolean := not _sweep_is_done(queue_id, clock);
  next_at double precision := clock + _maintenance_interval();
  lanes_idle boolean;
  outcome text := 'finished';
begin
  -- Consumers wake together, and do not see each other's watermarks until they commit. So one claim
  -- maintains the queue. The others record nothing, because that one may roll back. A claim above
  -- READ COMMITTED does no maintenance, and must not keep others from it.
  if not first_or_unfinished and _is_read_committed() then
    -- The key changes with each interval, so that an open transaction does not hold the heads back.
    -- It is negative to differ from the keys of seconds.
    if not _try_sweep_lock(queue_id, -floor(clock / _maintenance_interval())) then
      -- Only maintenance keeps this claim from reading a whole run of expired jobs.
      if not _starts_with_expired_job(queue_id, to_timestamp(clock)) then
        return true;
      end if;
    end if;
  end if;

  -- A watermark from the last interval shows that maintenance has just run. It must be from the
  -- current second, so that at least one session sweeps in each second.
  perform
  from lane l
  cross join _watermark(l.id) m
  where l.id between _first_lane(queue_id) and _last_lane(queue_id)
    and date_part('epoch', m.made_at)
      between greatest(clock, _sweep_second(clock)) - _maintenance_interval() and next_at;
  if found and not first_or_unfinished then
    perform _set_next_maintenance(queue_id, next_at);
    return true;
  end if;

  -- The lanes are idle if none can be removed, needs a new watermark or has a due job.
  select count(*) <= 1 + _max_drained_lanes() and not bool_or(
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
  if sweep_due or not lanes_idle then
    outcome := _run_maintenance_steps(queue_id, sweep_due, lanes_idle);
  end if;

  if outcome <> 'finished' then
    perform _record_unfinished_maintenance(queue_id);
    -- A claim that starts within a run of expired jobs would read the rest of the run.
    return outcome <> 'head behind';
  end if;
  -- A single consumer needs time to work between long sweeps.
  if date_part('epoch', _now()) > clock + _maintenance_interval() / 2 then
    next_at := date_part('epoch', _now()) + _maintenance_interval();
  end if;
  perform _set_next_maintenance(queue_id, next_at);
  return true;
end
$$;
