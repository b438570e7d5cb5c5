-- resume_schedule: a paused schedule makes jobs again, from its next tick on.
--
-- Locks:  as _find_schedule.
-- Raises: 22023 no such schedule.
-- Notes:  What fell into the pause was not missed, whatever misfire says.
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
  update schedule s set paused = false, tick_at = tick, due_at = tick where s.name = target.name;
  return true;
end
$$;

comment on function resume_schedule is
  'Ends a pause_schedule: jobs come again from the next tick on. Answers false if there was no '
  'pause. Errors: 22023.';
