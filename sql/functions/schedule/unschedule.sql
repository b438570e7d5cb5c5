-- unschedule: deletes a schedule but not its jobs.
--
-- Locks:  the schedule's row; waits for a tick in progress.
-- Raises: 22023 for null.
create or replace function unschedule(name text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  existed boolean;
begin
  perform _check_caller('unschedule');
  perform _check_not_null('name', name);
  delete from declared_schedule d where d.schedule = unschedule.name collate "C";
  delete from schedule s where s.name = unschedule.name collate "C";
  existed := found;
  delete from pruned_pause p where p.schedule = unschedule.name collate "C";
  if not existed then
    return false;
  end if;
  delete from schedule_option o where o.schedule = unschedule.name collate "C";
  delete from schedule_owner o where o.schedule = unschedule.name collate "C";
  return true;
end
$$;

comment on function unschedule is $comment$
Deletes a schedule.

Existing jobs are not affected. Returns false if there was no such schedule. It also ends the pause
of a schedule that `declare_schedules` has pruned.

Arguments:
  name: The name of the schedule.

Errors: 22023.

Example:
  select pgq_sql.schedule('digest', 'emails', cron => '@daily');
  select pgq_sql.unschedule('digest');
  -- t
$comment$;
