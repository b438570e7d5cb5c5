-- unschedule: deletes a schedule but not its jobs.
--
-- Locks:  as _delete_schedule.
-- Raises: 22023 for null.
create or replace function unschedule(name text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  perform _check_caller('unschedule');
  perform _check_not_null('name', name);
  return _delete_schedule(name);
end
$$;

comment on function unschedule is $comment$
Deletes a schedule.

Existing jobs are not affected. Returns false if there was no such schedule. A declared schedule
returns when a worker that declares it starts.

Arguments:
  name: The name of the schedule.

Errors: 22023.

Example:
  select pgq_sql.schedule('digest', 'emails', cron => '@daily');
  select pgq_sql.unschedule('digest');
  -- t
$comment$;
