-- Changes the tables of release 0004 to those of release 0005.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive}}');
end $$;

-- A downgrade keeps the new table for running calls, so it may exist.
create table if not exists failure_hook (
  job_id bigint primary key,
  on_failure jsonb not null,
  sweep_at timestamptz not null
);
create index if not exists failure_hook_sweep on failure_hook (sweep_at);
delete from failure_hook where true;

-- A role that could dump the schema before the upgrade can dump it afterwards.
do $$
declare
  statement text;
begin
  for statement in
    select format(
      'grant select on failure_hook to %s',
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end)
    from pg_class c
    cross join lateral aclexplode(c.relacl) x
    where c.oid = 'job_step'::regclass and x.privilege_type = 'SELECT' and x.grantee <> c.relowner
  loop
    execute statement;
  end loop;
end $$;
