-- _is_maintained_by_others: returns whether a claim can skip the maintenance that is due, because
-- another session is maintaining the queue or has just done so.
--
-- Locks:  as _try_sweep_lock. That lock makes other claims leave the maintenance to this one.
-- Notes:  The planner settings are those of the caller. _set_next_maintenance needs
--         extra_float_digits.
create or replace function _is_maintained_by_others(queue_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set extra_float_digits = 1
as $$
declare
  clock constant double precision := date_part('epoch', _now());
begin
  -- Only this session knows that it has left work, and a new session may claim only once.
  if _next_maintenance_at(queue_id) <= 0 then
    return false;
  end if;

  -- Consumers wake together, and do not see each other's watermarks until they commit. The key of
  -- the lock changes with each interval, so that an open transaction does not hold the heads back.
  -- It is negative to differ from the keys of seconds. A claim above READ COMMITTED does no
  -- maintenance, and must not keep others from it.
  if _is_read_committed() then
    if not _try_sweep_lock(queue_id, -floor(clock / _maintenance_interval())) then
      -- Maintenance stays due in this session, because the other one may roll back.
      return true;
    end if;
  end if;

  -- A watermark from the last interval shows that maintenance has just run. It must be from the
  -- current second, so that at least one session sweeps in each second.
  perform
  from lane l
  cross join _watermark(l.id) m
  where l.id between _first_lane(queue_id) and _last_lane(queue_id)
    and date_part('epoch', m.made_at)
      between greatest(clock, _sweep_second(clock)) - _maintenance_interval()
        and clock + _maintenance_interval();
  if not found then
    return false;
  end if;
  perform _set_next_maintenance(queue_id, clock + _maintenance_interval());
  return true;
end
$$;
