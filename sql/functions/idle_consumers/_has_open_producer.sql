-- _has_open_producer: returns one row, which is true if another transaction may be adding jobs to a
-- queue.
--
-- Locks:  as _no_open_producer.
-- Raises: nothing.
-- Notes:  Such a producer does not notify if no consumer was idle when it enqueued. The caller must
--         read the jobs in a later statement, which sees those of a producer that has just ended.
--         The planner inlines only a function that is not volatile. It then applies the caller's
--         settings.
create or replace function _has_open_producer(queue_id bigint)
returns setof boolean
language sql
stable
as $$
  select exists (
    select from lane l
    where l.id between _first_lane(queue_id) and _last_lane(queue_id)
      and not _no_open_producer(l.id)
    offset 0)
$$;
