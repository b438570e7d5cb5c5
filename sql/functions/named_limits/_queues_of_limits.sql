-- _queues_of_limits: returns the queues that use any of the named limits.
--
-- Notes:  The planner inlines this function, so the caller's settings apply.
create or replace function _queues_of_limits(names text[])
returns table (id bigint, name text)
language sql
stable
as $$
  select q.id, q.name
  from (
    select i.queue_id from queue_option i where i.name = 'limits' and i.value ?| names offset 0
  ) o
  cross join lateral (select * from queue v where v.id = o.queue_id and v.current offset 0) q
$$;
