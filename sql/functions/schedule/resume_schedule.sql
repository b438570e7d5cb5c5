-- resume_schedule: resumes a paused schedule at its next tick.
--
-- Locks:  as _find_schedule.
-- Raises: 22023 no such schedule.
-- Notes:  Ticks during the pause do not count as missed, so misfire does not apply to them.
create or replace function resume_schedule(name text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target constant schedule := _find_schedule(name);
  tick timestamptz;
begin
  perform _check_caller('resume_schedule');
  if not target.paused then
    return false;
  end if;
  tick := _next_tick(target.times, target.every, target.timezone,
    greatest(_now(), target.last_run_at, target.last_skip_at));
  update schedule s set paused = false, tick_at = tick, due_at = tick, last_error = null
  where s.name = target.name;
  return true;
end
$$;

comment on function resume_schedule is $comment$
Resumes a paused schedule at its next tick.

Ticks during the pause do not count as missed. Returns false if the schedule was not paused.

Arguments:
  name: The name of an existing schedule.

Errors: 22023.

Example:
  select pgq_sql.schedule('digest', 'emails', cron => '@daily');
  select pgq_sql.pause_schedule('digest');
  select pgq_sql.resume_schedule('digest');
  -- t
$comment$;
