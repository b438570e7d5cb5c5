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
