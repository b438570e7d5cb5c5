-- Changes the tables of release 0014 back to those of release 0013.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive},
    {all_jobs, comment}, {dead_jobs, comment},
    {dead_job, access exclusive}, {discarded_job, comment},
    {done_jobs, view}, {failure_hook, comment}, {follow_up, comment},
    {job_retention, comment}, {retry_state, comment}, {step_failure, comment},
    {lane, comment}, {throttle, comment}, {dormant_schedules, comment},
    {declared_schedule, exclusive}, {schedule, comment}, {schedule_report, comment},
    {queue_minute, comment}}');
end $$;

-- These stay empty, because the upgrade to 0013 has converted the rows that depended on them.
create table done_job_legacy (like done_job including indexes, primary key (id, keep_until));
analyze done_job_legacy;

create table given_retry_limit (
  version bigint primary key
);

create sequence starts_known_from;

-- A role that could dump the schema before the downgrade can dump it afterwards.
do $$
declare
  statement text;
begin
  for statement in
    select format('grant select on %s to %s', t.added,
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end)
    from (
      values ('done_job_legacy', 'done_job'::regclass), ('given_retry_limit', 'queue'),
        ('starts_known_from', 'timeline')
    ) t (added, model)
    join pg_class c on c.oid = t.model
    cross join lateral aclexplode(c.relacl) x
    where x.privilege_type = 'SELECT' and x.grantee <> c.relowner
  loop
    execute statement;
  end loop;
end $$;

-- Release 0013 has no named limits, and could not import a queue with their option.
do $$
declare
  queues text;
begin
  with removed as (
    delete from queue_option o where o.name = 'limits' and not _is_subscriber() returning o.queue_id
  )
  select string_agg(q.name, '", "' order by q.name) into queues
  from removed r join queue q on q.id = r.queue_id and q.current;
  if queues is not null then
    perform set_config('pgq_install.warnings', array_append(
      current_setting('pgq_install.warnings')::text[],
      format('release 0013 has no named limits, so these queues have lost theirs: "%s". Give them '
        'a rate_limit, or pause them', queues))::text, true);
  end if;
end $$;

-- Release 0013 reads the application and the hash of a declared schedule from schedule_owner.
do $$
begin
  if _is_subscriber() then
    return;
  end if;
  delete from schedule_owner where true;
  insert into schedule_owner (schedule, application, queues, digest, state, changed_at)
  select d.schedule, coalesce(d.application, 'worker'),
    case when d.application is null then coalesce(f.queues, '{}') end,
    d.digest, 'declared', d.changed_at
  from declared_schedule d
  join schedule_definition f on f.schedule = d.schedule and f.digest = d.digest;
  -- It also keeps the ticks of a dormant schedule only until this time.
  update declared_schedule d set restart_until = d.dormant_since where true;
end $$;

-- Release 0013 has no reason for a death at max_crashes, and never resumes the checks of side rows.
do $$
declare
  side_table text;
begin
  if _is_subscriber() then
    return;
  end if;
  update dead_job d set reason = 'max attempts exceeded' where d.reason = 'max crashes reached';
  if current_setting('pgq_install.removing') = 'on' then
    return;
  end if;
  foreach side_table in array '{attempt_start, failure_hook, follow_up, job_error, job_external_id,
    job_retention, job_step, retry_state, run_limit, step_failure}'::text[]
  loop
    execute format('update %I set sweep_at = $1 where sweep_at = ''infinity''', side_table)
    using _now();
  end loop;
end $$;

-- On a subscriber, this fails until it has received the changes above.
alter table dead_job add constraint dead_job_reason_check check (
  reason in ('failed', 'max attempts exceeded', 'expired', 'parent died', 'queue dropped'));

-- At the next downgrade.
drop table if exists named_limit, limit_pause, limit_usage, parked_rank, schedule_definition;
alter table if exists declared_schedule
  drop column if exists digest,
  drop column if exists application,
  drop column if exists first_application;
alter table if exists schedule_report drop column if exists list_digest;
drop sequence if exists task_options_from;
drop type if exists limit_place;
alter table queue_minute drop column if exists completed_at, drop column if exists retried_since;
alter table throttle drop column if exists counted_for;
