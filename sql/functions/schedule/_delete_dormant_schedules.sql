-- _delete_dormant_schedules: deletes those of the named schedules that are dormant.
--
-- Locks:  their rows of declared_schedule and schedule (SKIP LOCKED); as _prune_schedule.
create or replace function _delete_dormant_schedules(names text[])
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  dormant text;
begin
  for dormant in
    select d.schedule
    from declared_schedule d
    join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
    where d.schedule = any (names collate "C") and d.dormant_since is not null
    for update skip locked
  loop
    perform _prune_schedule(dormant, _now());
    -- Without an owner, even a refused list creates the schedule again, as a rollback requires.
    delete from schedule_owner o where o.schedule = dormant collate "C";
  end loop;
end
$$;
