-- _delete_schedule: deletes a schedule with its options and definitions, and returns whether it
-- existed.
--
-- Locks:  its row of declared_schedule, then that of schedule; waits for a tick in progress.
create or replace function _delete_schedule(schedule_name text)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  existed boolean;
begin
  delete from declared_schedule d where d.schedule = schedule_name collate "C";
  delete from schedule s where s.name = schedule_name collate "C";
  existed := found;
  if existed then
    delete from schedule_option o where o.schedule = schedule_name collate "C";
    delete from schedule_definition f where f.schedule = schedule_name collate "C";
  end if;
  return existed;
end
$$;
