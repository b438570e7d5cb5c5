-- _reported_until: returns one row with the time up to which every live worker of a queue has
-- reported its outcomes. It is null if the queue has no such worker.
--
-- Notes:  The planner inlines this function, so the caller's settings apply.
create or replace function _reported_until(queue text)
returns setof timestamptz
language sql
stable
as $$
  select min(w.last_seen_at) from workers w
  where w.state in ('live', 'stalled') and _serves_queue(w.queues, queue)
$$;
