-- _release_ticks: makes the ticks due that a schedule has held back for lack of a worker.
--
-- Locks:  the schedule's row; waits for a tick in progress.
create or replace function _release_ticks(schedule_name text)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
  released schedule;
begin
  -- A concurrent sweep may be holding the ticks back, which the update alone would not see.
  perform from schedule s where s.name = schedule_name collate "C" for update;
  -- The error of a due tick stays until that tick fires. Any other is that of _resolve_schedule.
  update schedule s
  set due_at = s.tick_at, last_error = case when s.tick_at <= clock then s.last_error end
  where s.name = schedule_name collate "C" and not s.paused
    and (s.due_at <> s.tick_at or s.last_error is not null)
  returning s.* into released;
  if found then
    perform _notify_of_tick(released);
  end if;
end
$$;
