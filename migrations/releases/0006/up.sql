-- Changes the tables of release 0005 to those of release 0006.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {replacement, comment}, {throttle, comment},
    {schedule, share row exclusive}, {access_grant, share row exclusive}}');
end $$;

-- A downgrade keeps this function and disables its trigger. Replacing the trigger enables it.
create or replace function _schedule_edited()
returns trigger
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  return _apply_schedule_edit(old, new);
end
$$;

create or replace trigger schedule_edited
before update of name, cron, every, timezone, misfire, misfire_window, priority, max_attempts,
  visibility_timeout, expires_in, retry_backoff, retry_factor, retry_delay, retry_max_delay,
  retry_jitter, group_key, dedup_key, headers, payload, paused
on schedule
for each row when (new.tick_at = old.tick_at)
execute function _schedule_edited();

comment on function _schedule_edited is 'Completes an UPDATE of the view schedules. Private.';

-- A downgrade keeps these tables for running calls, so they may exist.
create table if not exists crash_count (
  job_id bigint not null,
  token bigint not null,
  crashed_at timestamptz not null,
  attempt integer not null,
  crashes integer not null,
  primary key (job_id, token)
);
create index if not exists crash_count_highest on crash_count (crashes);

create table if not exists follow_up (
  job_id bigint not null,
  died_at timestamptz not null,
  sweep_at timestamptz not null,
  letter_id bigint,
  follow_up_id bigint,
  queue text collate "C" not null,
  primary key (job_id, died_at)
);
create index if not exists follow_up_sweep on follow_up (sweep_at);
create index if not exists follow_up_letter on follow_up (letter_id) where letter_id is not null;
create index if not exists follow_up_lost on follow_up (died_at) where follow_up_id is null;
delete from follow_up where true;

-- A role that could dump the schema before the upgrade can dump it afterwards.
do $$
declare
  statement text;
begin
  for statement in
    select format(
      'grant select on crash_count, follow_up to %s',
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end)
    from pg_class c
    cross join lateral aclexplode(c.relacl) x
    where c.oid = 'job_step'::regclass and x.privilege_type = 'SELECT' and x.grantee <> c.relowner
  loop
    execute statement;
  end loop;
end $$;
