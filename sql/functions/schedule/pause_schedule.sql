-- pause_schedule: no more jobs by this schedule, until resume_schedule.
--
-- Locks:  as _find_schedule.
-- Raises: 22023 no such schedule.
-- Notes:  Stored: it outlives restarts, and calls of schedule.
create or replace function pause_schedule(name text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target constant schedule := _find_schedule(name);
begin
  perform _check_caller('pause_schedule');
  update schedule s
  set paused = true, tick_at = 'infinity', due_at = 'infinity', last_error = null
  where s.name = target.name and not s.paused;
  return found;
end
$$;

comment on function pause_schedule is
  'A schedule makes no jobs from now on; those it made go on. Answers false if it was paused '
  'already. Errors: 22023.';
