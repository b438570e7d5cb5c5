-- _exported_schedules: returns the schedules of the given queues, with their options.
--
-- Notes:  A schedule survives the drop of its queue, so the queue need not be current.
create or replace function _exported_schedules(queue_ids bigint[])
returns table (stored schedule, options jsonb)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return query
  select s, (select o.options from schedule_option o where o.schedule = s.name)
  from schedule s
  where s.queue = any (array(select q.name from queue q where q.id = any (queue_ids)));
end
$$;
