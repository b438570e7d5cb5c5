-- Changes the tables of release 0014 back to those of release 0013.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive},
    {done_jobs, view}, {failure_hook, comment}, {follow_up, comment},
    {job_retention, comment}, {retry_state, comment}, {step_failure, comment},
    {lane, comment}, {throttle, comment}, {dormant_schedules, comment},
    {declared_schedule, exclusive}, {schedule, comment}, {schedule_report, comment}}');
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

-- At the next downgrade.
drop table if exists named_limit, limit_pause, limit_usage, parked_rank, schedule_definition;
alter table if exists declared_schedule
  drop column if exists digest,
  drop column if exists application,
  drop column if exists first_application;
alter table if exists schedule_report drop column if exists list_digest;
drop sequence if exists task_options_from;
drop type if exists limit_place;
alter table throttle drop column if exists counted_for;
