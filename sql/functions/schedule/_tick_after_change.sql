-- _tick_after_change: returns the first tick of a schedule whose timing has changed.
--
-- Raises: nothing; the caller has validated the timing.
-- Notes:  The new timing starts from now or from the overdue tick, but never before a tick that was
--         already processed.
create or replace function _tick_after_change(before schedule, updated schedule, clock timestamptz)
returns timestamptz
language plpgsql
stable
set search_path from current
as $$
begin
  return _next_tick(updated.times, updated.every, updated.timezone, greatest(
    before.last_run_at, before.last_skip_at,
    least(clock, before.tick_at - interval '1 microsecond')));
end
$$;
