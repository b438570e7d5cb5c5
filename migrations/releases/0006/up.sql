-- Changes the tables of release 0005 to those of release 0006.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {replacement, comment}, {throttle, comment},
    {schedule, share row exclusive}, {suspect, access exclusive},
    {access_grant, share row exclusive}}');
end $$;

-- A downgrade keeps the column for running calls, but release 0005 does not maintain it.
alter table suspect add column if not exists crashes integer not null default 1;
update suspect set crashes = 1 where crashes <> 1;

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
