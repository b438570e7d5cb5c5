-- Changes the tables of release 0006 to those of release 0007.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive}}');
end $$;

-- A downgrade keeps these tables for running calls, so they may exist.
create table if not exists passed_producer (
  lane_id bigint not null,
  bucket timestamptz not null,
  passed_at timestamptz not null,
  primary key (lane_id, bucket, passed_at)
);

create table if not exists stopping_lease (
  job_id bigint not null,
  token bigint not null,
  primary key (job_id, token)
);

create table if not exists retry_state (
  job_id bigint primary key,
  sweep_at timestamptz not null,
  retries integer not null,
  failures integer not null,
  state jsonb
);

create index if not exists retry_state_sweep on retry_state (sweep_at);

-- A role that could dump the schema before the upgrade can dump it afterwards.
do $$
declare
  statement text;
begin
  for statement in
    select format(
      'grant select on passed_producer, retry_state, stopping_lease to %s',
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end)
    from pg_class c
    cross join lateral aclexplode(c.relacl) x
    where c.oid = 'job_step'::regclass and x.privilege_type = 'SELECT' and x.grantee <> c.relowner
  loop
    execute statement;
  end loop;
end $$;
