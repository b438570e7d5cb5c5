-- _delete_moved_schedules: deletes the schedules of queues that another shard now has.
--
-- Locks:  as unschedule; the rows of schedule_declaration.
-- Notes:  A declaration stays if it also names a queue or a schedule that remains here.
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
  perform unschedule(n) from unnest(names) n;
  delete from pruned_pause p where p.queue = any (queues);
  delete from schedule_declaration d
  where (d.schedules && names or d.queues && queues)
    and not exists (select from schedule s where s.name = any (d.schedules))
    and not exists (
      select from queue q where q.current and q.name = any (d.queues) and q.name <> all (queues));
end
$$;
