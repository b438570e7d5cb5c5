-- _revive_schedule: lets a schedule fire again if it is dormant.
--
-- Locks:  the row of declared_schedule, then that of schedule, if it is dormant.
create or replace function _revive_schedule(schedule_name text)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
  dormant declared_schedule;
  revived schedule;
begin
  select * into dormant from declared_schedule d
  where d.schedule = schedule_name collate "C" and d.dormant_since is not null
  for update;
  if not found then
    return;
  end if;
  update declared_schedule d set dormant_since = null, restart_until = null
  where d.schedule = dormant.schedule;
  select * into revived from schedule s
  where s.name = dormant.schedule and s.changed_at = dormant.changed_at and not s.paused
  for update;
  if not found then
    return;
  end if;
  if clock >= dormant.restart_until and revived.tick_at < clock then
    revived.tick_at := _next_tick(revived.times, revived.every, revived.timezone, clock);
  end if;
  update schedule s set tick_at = revived.tick_at, due_at = revived.tick_at
  where s.name = revived.name;
  perform _notify_of_jobs(q.id, can_start => revived.tick_at <= clock) from queue q
  where q.name = revived.queue and q.current and revived.tick_at < clock + interval '1 minute';
end
$$;
