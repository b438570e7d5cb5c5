-- Changes the tables of release 0003 back to those of release 0002.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {replacement, comment}, {passed_over, comment},
    {access_grant, share row exclusive}, {remote_subscriptions, view},
    {group_settings, view}, {queue_options, comment}, {job_step, share row exclusive}}');
end $$;

-- Release 0002 could not wake a waiting job, and a job that ran again would repeat its steps.
do $$
declare
  jobs bigint;
  example bigint;
begin
  -- Without steps, the downgrade needs no lock on the tables of dead and done jobs.
  if current_setting('pgq_install.removing') <> 'off' or not exists (select from job_step) then
    return;
  end if;
  select count(*), min(s.job_id) into jobs, example
  from (select distinct job_id from job_step) s
  where exists (select from job j where j.id = s.job_id)
    or exists (select from dead_job d where d.id = s.job_id)
    or exists (
      select from done_job d
      where d.id = s.job_id and d.outcome = 'cancelled' and d.keep_until > _now());
  if jobs > 0 then
    raise exception 'cannot downgrade while jobs that can still run have steps, waits or signals'
      using errcode = 'JQ004',
        detail = format('%s live, dead or cancelled jobs, such as job %s', jobs, example),
        hint = 'Let them finish, or cancel them. Then remove the dead ones with discard_dead and '
          'the cancelled ones with discard_done.';
  end if;
end $$;

-- Release 0002 has no value for an unlimited group.
update queue set group_limit = 10000 where group_limit > 10000;

-- Nor does it have pauses, rates or own limits of groups. Their jobs must not stay postponed.
do $$
declare
  limited constant bigint[] := array(
    select queue_id from group_setting union select queue_id from postponed_job);
begin
  delete from group_setting;
  delete from queue_option where name in ('group_rate_limit', 'group_rate_interval');
  perform _wake_groups(q, null) from queue q where q.id = any (limited) and q.current;
end $$;

-- Release 0002 would reject this option at every tick.
delete from schedule_option where options - 'keep_dead' = '{}';
update schedule_option set options = options - 'keep_dead' where options ? 'keep_dead';

-- At the next downgrade.
drop table if exists
  attempt_start, custom_lease, dead_purge, dead_scan, group_setting, group_sweep, group_throttle,
  job_retention, job_step, moved_jobs, postponed_job, remote_subscription, schedule_declaration,
  schedule_owner;
drop sequence if exists last_sweep, starts_known_from, sweep_cursor;
drop type if exists group_state, job_request;
drop index if exists queue_former_name, queue_dead_letter, passed_over_queue;
