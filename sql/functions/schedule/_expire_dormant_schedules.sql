-- _expire_dormant_schedules: deletes up to n schedules that have been dormant for 30 days.
--
-- Locks:  their rows of declared_schedule and schedule (SKIP LOCKED); as _delete_schedule.
-- Notes:  A paused schedule stays, because only an admin may end a pause.
create or replace function _expire_dormant_schedules(n integer)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  expired text;
begin
  for expired in
    -- A downgrade drops the view dormant_schedules, which would make a running sweep fail.
    select s.name
    from declared_schedule d
    join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
    where d.dormant_since < _now() - interval '30 days' and not s.paused
    limit n
    for update skip locked
  loop
    perform _delete_schedule(expired);
  end loop;
end
$$;
