-- Changes the tables of release 0004 to those of release 0005.

do $$
begin
  perform _lock_for_migration('{{job, comment},
    {access_grant, access exclusive}}');
end $$;

alter table access_grant drop constraint access_grant_capability_check,
  add check (capability in ('producer', 'worker', 'observer', 'control', 'admin'));

-- A downgrade keeps the new tables for running calls, so they may exist.
create table if not exists failure_hook (
  job_id bigint primary key,
  on_failure jsonb not null,
  sweep_at timestamptz not null
);
create index if not exists failure_hook_sweep on failure_hook (sweep_at);
delete from failure_hook where true;

create table if not exists step_failure (
  job_id bigint not null,
  token bigint not null default 0,
  failed_at timestamptz not null,
  sweep_at timestamptz not null,
  depth integer not null default 0,
  attempts integer not null,
  max_attempts integer not null,
  is_final boolean not null,
  is_followed boolean not null default false,
  name text collate "C" not null,
  exception text,
  message text,
  data jsonb,
  primary key (job_id, depth, name)
);
create index if not exists step_failure_sweep on step_failure (sweep_at);
delete from step_failure where true;

create table if not exists queue_pause (
  queue_id bigint primary key,
  until timestamptz not null
);
delete from queue_pause where true;

-- A role that could dump the schema before the upgrade can dump it afterwards.
do $$
declare
  statement text;
begin
  for statement in
    select format(
      'grant select on failure_hook, step_failure, queue_pause to %s',
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end)
    from pg_class c
    cross join lateral aclexplode(c.relacl) x
    where c.oid = 'job_step'::regclass and x.privilege_type = 'SELECT' and x.grantee <> c.relowner
  loop
    execute statement;
  end loop;
end $$;
