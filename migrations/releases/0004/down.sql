-- Changes the tables of release 0004 back to those of release 0003.

do $$
begin
  perform _lock_for_migration('{{queues, comment}, {jobs, comment}, {dedup_keys, comment},
    {job, comment}, {group_throttle, comment}, {access_grant, share row exclusive},
    {job_wait, share row exclusive}, {import_line, share row exclusive}}');
end $$;

-- Release 0003 would wake such a job only for the first of its signals.
do $$
declare
  jobs bigint;
  example bigint;
begin
  -- Without such waits, the downgrade needs no lock on the tables of dead and done jobs.
  if current_setting('pgq_install.removing') <> 'off'
    or not exists (select from job_wait where signals is not null)
  then
    return;
  end if;
  select count(distinct w.job_id), min(w.job_id) into jobs, example
  from job_wait w
  join job_step s on (s.job_id, s.depth, s.is_signal, s.name) = (w.job_id, w.depth, false, w.name)
  where w.signals is not null and s.outcome is null
    and (exists (select from job j where j.id = w.job_id)
      or exists (select from dead_job d where d.id = w.job_id)
      or exists (
        select from done_job d
        where d.id = w.job_id and d.outcome = 'cancelled' and d.keep_until > _now()));
  if jobs > 0 then
    raise exception 'cannot downgrade while jobs that can still run wait for several signals'
      using errcode = 'JQ004',
        detail = format('%s live, dead or cancelled jobs, such as job %s', jobs, example),
        hint = 'Let their waits end, or cancel them. Then remove the dead ones with discard_dead '
          'and the cancelled ones with discard_done.';
  end if;
end $$;

delete from job_wait where true;

alter table import_line enable trigger import_committed;

-- At the next downgrade.
drop table if exists job_wait, pruned_pause, death_count, given_retry_limit, task_minute;
drop type if exists task_state, substate_count;
