-- _store_schedule: stores the result of _checked_schedule, and returns whether anything changed.
--
-- Locks:  the schedule's row, if it changes; waits for a tick in progress.
-- Raises: 40001 above READ COMMITTED if the schedule changed after the snapshot.
-- Notes:  An identical call leaves the row alone, so every deployment can repeat it.
--         If the timing is unchanged, the next tick is kept, even if overdue. Otherwise it is
--         resume_at, unless that is null.
--         The row is updated in place, so that a statement that waits for it finds it afterwards.
create or replace function _store_schedule(updated schedule, options jsonb, resume_at timestamptz)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  clock constant timestamptz := _now();
  before schedule;
begin
  select * into before from schedule s where s.name = updated.name;
  -- Only the definitions are compared.
  updated.changed_at := before.changed_at;
  updated.paused := before.paused;
  updated.tick_at := before.tick_at;
  updated.due_at := before.due_at;
  updated.last_run_at := before.last_run_at;
  updated.last_job_id := before.last_job_id;
  updated.last_skip_at := before.last_skip_at;
  updated.last_error := before.last_error;
  if updated is not distinct from before and options is not distinct from (
    select o.options from schedule_option o where o.schedule = updated.name)
    and not _is_paused_by_import(before)
  then
    return false;
  end if;

  loop
    select * into before from schedule s where s.name = updated.name for update;
    updated.paused := coalesce(before.paused, false) and not _is_paused_by_import(before);
    updated.last_run_at := before.last_run_at;
    updated.last_job_id := before.last_job_id;
    updated.last_skip_at := before.last_skip_at;
    updated.tick_at := case
      when _is_paused_by_import(before) then _tick_after_change(before, updated, clock)
      when updated.paused
        or (before.cron, before.times, before.every, before.timezone)
          is not distinct from (updated.cron, updated.times, updated.every, updated.timezone)
        then before.tick_at
      else coalesce(resume_at, _tick_after_change(before, updated, clock))
    end;
    updated.due_at := updated.tick_at;
    updated.last_error := null;
    updated.changed_at := clock;
    if before.name is null then
      insert into schedule values (updated.*) on conflict do nothing;
    else
      -- The trigger schedule_edited takes an update that keeps tick_at for an edit of the view.
      update schedule s set tick_at = '-infinity' where s.name = updated.name;
      update schedule s
      set (name, queue, cron, times, every, timezone, misfire, misfire_window, overlap, priority,
        max_attempts, visibility_timeout, expires_in, retry_backoff, retry_factor, retry_delay,
        retry_max_delay, retry_jitter, group_key, dedup_key, headers, payload, changed_at, paused,
        tick_at, due_at, last_run_at, last_job_id, last_skip_at, last_error) = row(updated.*)
      where s.name = updated.name;
    end if;
    exit when found;
  end loop;
  delete from schedule_option o where o.schedule = updated.name;
  insert into schedule_option select updated.name, options where options is not null;
  perform _notify_of_tick(updated);
  return true;
end
$$;
