-- _prune_schedule: deletes a schedule that its owner no longer lists, and returns whether it did.
--
-- Locks:  the rows of declared_schedule, schedule and schedule_owner, in that order.
create or replace function _prune_schedule(schedule_name text, clock timestamptz)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  pruned schedule;
begin
  delete from declared_schedule d where d.schedule = schedule_name collate "C";
  delete from schedule s using schedule_owner o
  where s.name = schedule_name collate "C" and o.schedule = s.name
    -- A direct call may have replaced the schedule while the caller waited for an earlier row.
    and o.changed_at = s.changed_at
  returning s.* into pruned;
  if not found then
    return false;
  end if;
  -- A paused schedule is still paused if it is created again.
  insert into pruned_pause select pruned.name, pruned.queue where pruned.paused
  on conflict on constraint pruned_pause_pkey do update set queue = excluded.queue;
  delete from schedule_option o where o.schedule = pruned.name;
  update schedule_owner o set state = 'pruned', changed_at = clock where o.schedule = pruned.name;
  return true;
end
$$;
