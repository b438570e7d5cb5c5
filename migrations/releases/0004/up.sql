-- Changes the tables of release 0003 to those of release 0004.

do $$
begin
  perform _lock_for_migration('{{queues, comment}, {jobs, comment}, {dedup_keys, comment},
    {job, comment}, {group_throttle, comment}, {access_grant, share row exclusive},
    {import_line, share row exclusive}}');
end $$;

-- A downgrade keeps the new tables for running calls, so they may exist. Release 0003 does not
-- maintain their rows.
create table if not exists job_wait (
  job_id bigint not null,
  depth integer not null default 0,
  name text collate "C" not null,
  signals text[] collate "C",
  sleep boolean not null default false,
  abandoned boolean not null default false,
  primary key (job_id, depth, name)
);
delete from job_wait where true;

create table if not exists pruned_pause (
  schedule text collate "C" primary key,
  queue text collate "C" not null
);
delete from pruned_pause where true;

-- Its rows stay valid, because a version of a queue's settings keeps its retry_max_delay.
create table if not exists given_retry_limit (
  version bigint primary key
);

do $$
begin
  if to_regtype('task_state') is null then
    create type task_state as (
      queue text,
      task text,
      queued bigint,
      running bigint,
      retrying bigint,
      dead bigint,
      exact boolean,
      completed bigint,
      failed bigint,
      avg_run interval,
      max_run interval
    );
  end if;
  if to_regtype('substate_count') is null then
    create type substate_count as (
      queue text,
      retrying bigint,
      sleeping bigint,
      awaiting_signal bigint,
      exact boolean
    );
  end if;
end $$;

-- Its rows stay valid, because readers use only the increase of a count.
create table if not exists death_count (
  queue text collate "C" not null,
  minute timestamptz not null,
  xact bigint not null default pg_current_xact_id()::text::bigint,
  deaths bigint not null,
  last_at timestamptz not null,
  primary key (queue, minute, xact)
) with (fillfactor = 50);

-- Its rows stay valid, because readers select them by time.
create table if not exists task_minute (
  minute timestamptz not null,
  queue_id bigint not null,
  task text collate "C" not null,
  xact bigint not null default pg_current_xact_id()::text::bigint,
  completed bigint not null default 0,
  failed bigint not null default 0,
  runs bigint not null default 0,
  run_seconds double precision not null default 0,
  max_run_seconds double precision,
  primary key (minute, queue_id, task, xact)
) with (fillfactor = 80);

alter table import_line enable always trigger import_committed;

-- A role that could dump the schema before the upgrade can dump it afterwards.
do $$
declare
  statement text;
begin
  for statement in
    select format(
      'grant select on job_wait, pruned_pause, death_count, given_retry_limit, task_minute to %s',
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end)
    from pg_class c
    cross join lateral aclexplode(c.relacl) x
    where c.oid = 'job_step'::regclass and x.privilege_type = 'SELECT' and x.grantee <> c.relowner
  loop
    execute statement;
  end loop;
end $$;
