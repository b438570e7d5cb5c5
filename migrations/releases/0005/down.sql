-- Changes the tables of release 0005 back to those of release 0004.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, access exclusive},
    {queue_pause, share row exclusive},
    {failure_hook, share row exclusive}, {step_failure, share row exclusive}}');
end $$;

-- Release 0004 would enqueue no follow-up job, and would fail to run such a schedule. It would also
-- call a step again that has failed for good.
do $$
declare
  jobs bigint;
  example bigint;
begin
  if current_setting('pgq_install.removing') <> 'off' then
    return;
  end if;
  if exists (select from schedule_option o where o.options ? 'on_failure') then
    raise exception 'cannot downgrade while a schedule has the option on_failure'
      using errcode = 'JQ004', hint = 'Remove the option or the schedule.';
  end if;
  if exists (select from _role_capabilities() r where r.capability = 'control') then
    raise exception 'cannot downgrade while a role has the capability control'
      using errcode = 'JQ004', hint = 'Remove it with revoke_access.';
  end if;
  if exists (select from queue_pause) then
    raise exception 'cannot downgrade while the pause of a queue has an end'
      using errcode = 'JQ004',
        hint = 'Call resume_queue or pause_queue. If the pause is over, call sweep.';
  end if;
  -- Without such jobs, the downgrade needs no lock on the tables of dead and done jobs.
  if not exists (select from failure_hook) and not exists (select from step_failure) then
    return;
  end if;
  select count(*), min(h.job_id) into jobs, example
  from (select job_id from failure_hook union select job_id from step_failure where is_final) h
  where exists (select from job j where j.id = h.job_id)
    or exists (select from dead_job d where d.id = h.job_id)
    or exists (
      select from done_job d
      where d.id = h.job_id and d.outcome = 'cancelled' and d.keep_until > _now());
  if jobs > 0 then
    raise exception 'cannot downgrade while jobs that can still run have on_failure or failed steps'
      using errcode = 'JQ004',
        detail = format('%s live, dead or cancelled jobs, such as job %s', jobs, example),
        hint = 'Let them end, or cancel them. Then remove the dead ones with discard_dead and '
          'the cancelled ones with discard_done.';
  end if;
end $$;

delete from access_grant where capability = 'control';
alter table access_grant drop constraint access_grant_capability_check,
  add check (capability in ('producer', 'worker', 'observer', 'admin'));

delete from failure_hook where true;
delete from step_failure where true;

-- At the next downgrade.
drop table if exists failure_hook, step_failure, queue_pause;
