-- _prune_unlisted: deletes a schedule that its application no longer lists, unless it is paused or
-- workers may need it. Returns whether it did.
--
-- Locks:  its row of declared_schedule, then that of schedule.
create or replace function _prune_unlisted(schedule_name text)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
begin
  perform
  from declared_schedule d
  join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
  where d.schedule = schedule_name collate "C" and not s.paused
    and (d.instance is null or d.dormant_since is not null)
    and not exists (select from _schedule_declarers(schedule_name, clock))
  for update;
  if not found then
    return false;
  end if;
  return _delete_schedule(schedule_name);
end
$$;
