-- _delete_moved_schedules: deletes the schedules of queues that another shard now has.
--
-- Locks:  as _delete_schedule.
create or replace function _delete_moved_schedules(queues text[])
returns void
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  names constant text[] := array(
    select s.name from schedule s where s.queue = any (queues) order by s.name);
begin
  perform _delete_schedule(n) from unnest(names) n;
end
$$;
