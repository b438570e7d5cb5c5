-- get_queue_limits: returns the rates and named limits of queues.
--
-- Raises: as _check_queue_list.
create or replace function get_queue_limits(queues text[])
returns table (queue text, rate_limit integer, group_rate_limit integer, limits text[])
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  perform _check_queue_list(queues);
  return query
  select q.name collate "default", q.rate_limit,
    (select nullif(o.value::integer, unlimited()) from queue_option o
      where o.queue_id = q.id and o.name = 'group_rate_limit'),
    (select * from _queue_limits(q.id))
  from queue q
  where q.name = any (queues collate "C") and q.current
  order by q.name;
end
$$;

comment on function get_queue_limits is $comment$
Returns the `rate_limit`, `group_rate_limit` and named limits of each of the queues that exists.

A worker calls it to check that a queue has the limits that its code declares. A column is null if
the queue has no such limit.

Arguments:
  queues: The names of the queues.

Errors: 22023.

Example:
  select pgq_sql.alter_queue('emails', rate_limit => 100);
  select * from pgq_sql.get_queue_limits('{emails}');
  -- emails | 100 | null | null
$comment$;
