-- _queue_limits: returns one row with the sorted names of a queue's named limits, or no row if it
-- has none.
--
-- Notes:  The planner inlines this function, so the caller's settings apply.
create or replace function _queue_limits(queue_id bigint)
returns setof text[]
language sql
stable
as $$
  select array(select jsonb_array_elements_text(o.value))
  from queue_option o
  where o.queue_id = _queue_limits.queue_id and o.name = 'limits'
$$;
