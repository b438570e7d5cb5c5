-- _check_schedule_runs: rejects a schedule that has no further tick.
--
-- Raises: 22023.
create or replace function _check_schedule_runs(checked schedule, clock timestamptz)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  if _next_tick(checked.times, checked.every, checked.timezone, clock) = 'infinity' then
    raise exception 'the schedule would never run'
      using errcode = '22023',
        detail = format('cron "%s"', left(checked.cron, 200)),
        hint = 'The selected days do not occur in the selected months.';
  end if;
end
$$;
