-- _maintenance_is_pausing: returns whether this session puts off the unfinished maintenance of a
-- queue, so that due jobs can run.
--
-- Notes:  Without a due job the pause ends at once, because maintenance may make jobs ready.
create or replace function _maintenance_is_pausing(queue_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  seconds_left constant double precision :=
    -_next_maintenance_at(queue_id) - date_part('epoch', clock);
begin
  -- An end that is further away means that the clock was set back.
  if seconds_left <= 0 or seconds_left > _max_maintenance_pause() then
    return false;
  end if;
  -- An expired job is due but cannot run. The head passes it only when it moves next.
  if _starts_with_expired_job(queue_id, clock) then
    return false;
  end if;
  return exists (
    select
    from queue q
    cross join lateral _first_due_at(q, clock) first_due
    where q.id = queue_id and q.current and not q.paused and first_due <= clock);
end
$$;
