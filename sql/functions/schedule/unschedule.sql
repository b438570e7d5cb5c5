-- unschedule: deletes a schedule but not its jobs.
--
-- Locks:  as _delete_schedule.
-- Raises: 22023 for null; the warning 01JQ1.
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
  perform from declared_schedule d
  where d.schedule = name collate "C" and _is_live_declarer(d.instance, _now());
  if found then
    raise warning 'live workers declare schedule "%", so it returns when one of them restarts', name
      using errcode = '01JQ1', hint = 'Remove it from the code, or pause it instead.';
  end if;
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
