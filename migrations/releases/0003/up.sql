-- Changes the tables of release 0002 to those of release 0003.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {replacement, comment}, {passed_over, comment},
    {queue_options, comment}, {queue, share}, {access_grant, share row exclusive}}');
end $$;

-- A downgrade keeps these indexes, because dropping them would wait for every open transaction.
create index if not exists queue_former_name on queue (name) where not current;
create index if not exists queue_dead_letter on queue (dead_letter_queue_id)
where dead_letter_queue_id is not null;

-- A downgrade keeps the following objects for running calls, so they may exist.
create sequence if not exists last_sweep minvalue -9223372036854775807 start 0;
create sequence if not exists sweep_cursor minvalue -9223372036854775807 start 0;

create table if not exists schedule_declaration (
  application text collate "C" not null,
  digest bytea not null,
  outline bytea not null,
  queues text[] collate "C",
  schedules text[] collate "C" not null,
  replaced_at timestamptz,
  refused_at timestamptz,
  primary key (application, digest)
);

create table if not exists schedule_owner (
  schedule text collate "C" primary key,
  application text collate "C" not null,
  queues text[] collate "C",
  digest bytea not null,
  state text not null check (state in ('declared', 'undeclared', 'pruned')),
  changed_at timestamptz not null
);

create table if not exists group_sweep (
  queue_id bigint not null,
  writer bigint not null,
  group_key text collate "C" not null,
  primary key (queue_id, writer)
);

create table if not exists attempt_start (
  job_id bigint not null,
  token bigint not null,
  started_at timestamptz,
  sweep_at timestamptz not null,
  unknown_task boolean,
  primary key (job_id, token)
);

create index if not exists attempt_start_sweep on attempt_start (sweep_at);

create table if not exists custom_lease (
  queue_id bigint not null,
  ends_from timestamptz not null,
  ends_until timestamptz not null
);

create index if not exists custom_lease_queue on custom_lease (queue_id);
create sequence if not exists starts_known_from;

create table if not exists job_retention (
  job_id bigint primary key,
  keep_dead interval not null,
  sweep_at timestamptz not null
);

create index if not exists job_retention_sweep on job_retention (sweep_at);

create table if not exists dead_purge (
  job_id bigint not null,
  redrives integer not null,
  queue_id bigint not null,
  purge_at timestamptz not null,
  primary key (job_id, redrives)
);

create index if not exists dead_purge_due on dead_purge (queue_id, purge_at);

create table if not exists dead_scan (
  queue_id bigint not null,
  dead_after timestamptz not null,
  dead_until timestamptz not null,
  writer bigint not null,
  waits boolean not null,
  primary key (queue_id, dead_until, writer)
);

create table if not exists group_setting (
  queue_id bigint not null,
  group_key text collate "C" not null,
  group_limit integer,
  rate_limit integer,
  rate_interval interval,
  paused_until timestamptz,
  primary key (queue_id, group_key)
);

create index if not exists group_setting_sweep on group_setting (paused_until)
where group_limit is null and rate_limit is null and rate_interval is null;

create table if not exists group_throttle (
  queue_id bigint not null,
  group_key text collate "C" not null,
  counted_until timestamptz not null,
  started_at timestamptz[] not null,
  starts integer[] not null,
  primary key (queue_id, group_key, counted_until)
) with (
  autovacuum_vacuum_scale_factor = 0.01,
  autovacuum_vacuum_threshold = 5000
);

create index if not exists group_throttle_sweep on group_throttle (counted_until)
where isfinite(counted_until);

create table if not exists postponed_job (
  queue_id bigint not null,
  group_key text collate "C" not null,
  run_at timestamptz not null,
  job_id bigint not null,
  primary key (queue_id, group_key, run_at, job_id)
);

create index if not exists postponed_job_sweep on postponed_job (run_at) where isfinite(run_at);

create table if not exists job_step (
  job_id bigint not null,
  created_at timestamptz not null,
  sweep_at timestamptz,
  deadline timestamptz,
  ended_at timestamptz,
  bytes integer not null,
  depth integer not null default 0,
  is_signal boolean not null,
  name text collate "C" not null,
  signal text collate "C",
  outcome text,
  value jsonb,
  primary key (job_id, depth, is_signal, name)
);

create index if not exists job_step_sweep on job_step (sweep_at) where sweep_at is not null;

do $$
declare
  storage constant "char" := (select relpersistence from pg_class where oid = 'job'::regclass);
  added regclass;
begin
  -- After a downgrade the table exists, and calls may still be using it.
  if (select relreplident from pg_class where oid = 'custom_lease'::regclass) <> 'f' then
    alter table custom_lease replica identity full;
  end if;
  foreach added in array
    '{attempt_start, custom_lease, dead_purge, dead_scan, group_throttle, job_retention, job_step,
      postponed_job}'::regclass[]
  loop
    if storage <> (select relpersistence from pg_class where oid = added) then
      execute format(
        'alter table %s set %s', added, case storage when 'u' then 'unlogged' else 'logged' end);
    end if;
  end loop;
  if exists (select from queue) then
    perform setval('starts_known_from', date_part('epoch', clock_timestamp())::bigint + 60);
  end if;
end $$;

create table if not exists moved_jobs (
  first_id bigint not null,
  last_id bigint primary key,
  moved_at timestamptz not null,
  shard integer not null,
  job_ids bigint[] not null
);

create table if not exists remote_subscription (
  shard integer not null,
  pattern text collate "C" not null,
  primary key (shard, pattern)
);

create index if not exists remote_subscription_words on remote_subscription ((pattern || '.'));

-- Release 0002 has not kept these rows up to date since the downgrade.
delete from group_setting;
delete from group_throttle;
delete from dead_scan;
delete from remote_subscription;
delete from schedule_declaration;
delete from schedule_owner;

do $$
begin
  if to_regtype('job_request') is null then
    create type job_request as (
      payload jsonb,
      priority integer,
      delay interval,
      run_at timestamptz,
      max_attempts integer,
      visibility_timeout interval,
      expires_in interval,
      retry_backoff text,
      retry_factor double precision,
      retry_delay interval,
      retry_max_delay interval,
      retry_jitter numrange,
      group_key text,
      dedup_key text,
      dedup_mode text,
      dedup_for interval,
      dedup_max_wait interval,
      parent_id bigint,
      depends_on bigint[],
      on_dead text,
      headers jsonb,
      options jsonb
    );
  end if;
  if to_regtype('group_state') is null then
    create type group_state as (
      group_key text,
      slots integer,
      rate_limit integer,
      rate_interval interval,
      paused_until timestamptz,
      allowance integer,
      held_until timestamptz,
      usage tid,
      counted_until timestamptz,
      started_at timestamptz[],
      starts integer[]
    );
  end if;
end $$;

-- A role that could dump the schema before the upgrade can dump it afterwards.
do $$
declare
  statement text;
begin
  for statement in
    select format('grant select on %s to %s', t.added,
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end)
    from (
      values ('last_sweep'::regclass, 'timeline'::regclass), ('sweep_cursor', 'timeline'),
        ('moved_jobs', 'queue'), ('remote_subscription', 'subscription'),
        ('schedule_declaration', 'schedule'), ('schedule_owner', 'schedule'),
        ('group_sweep', 'group_cursor'), ('attempt_start', 'run_limit'),
        ('custom_lease', 'run_limit'), ('starts_known_from', 'timeline'),
        ('job_retention', 'run_limit'), ('dead_purge', 'dead_job'), ('dead_scan', 'dead_job'),
        ('group_setting', 'queue_option'), ('group_throttle', 'throttle'),
        ('postponed_job', 'throttle'), ('job_step', 'job_error')
    ) t (added, model)
    join pg_class c on c.oid = t.model
    cross join lateral aclexplode(c.relacl) x
    where x.privilege_type = 'SELECT' and x.grantee <> c.relowner
  loop
    execute statement;
  end loop;
end $$;

-- After the definitions.

-- An open transaction that has claimed a job can hold a lock on passed_over, and must not prevent
-- the upgrade. The index is omitted in that case, or if building it would delay claims. doctor then
-- reports it. Calls queue behind the lock request, so its time limit is short.
do $$
declare
  timeout constant text := current_setting('lock_timeout');
begin
  if to_regclass('passed_over_queue') is null and pg_relation_size('passed_over') < 10000000 then
    perform set_config('lock_timeout', '100 ms', true);
    create index passed_over_queue on passed_over (queue_id, job_id);
    perform set_config('lock_timeout', timeout, true);
  end if;
exception when lock_not_available or deadlock_detected then
  null;
end $$;
