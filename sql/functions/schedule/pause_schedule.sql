-- pause_schedule: stops a schedule from enqueuing jobs until resume_schedule.
--
-- Locks:  as _find_schedule.
-- Raises: 22023 no such schedule.
-- Notes:  The pause survives restarts and later calls of schedule.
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
  where s.name = target.name and (not s.paused or _is_paused_by_import(s));
  return found;
end
$$;

comment on function pause_schedule is $comment$
Stops a schedule from enqueuing jobs until `resume_schedule`.

Existing jobs are not affected. Returns false if the schedule was already paused.

Arguments:
  name: The name of an existing schedule.

Errors: 22023.

Example:
  select pgq_sql.schedule('digest', 'emails', cron => '@daily');
  select pgq_sql.pause_schedule('digest');
  -- t
$comment$;
