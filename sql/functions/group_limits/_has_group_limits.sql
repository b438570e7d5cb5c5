-- _has_group_limits: returns one row, which is true if a group of the queue may be paused, or have
-- a rate or a group_limit of its own.
--
-- Notes:  The planner inlines this function, so the caller's settings apply. `offset 0` keeps it
--         from hashing a whole table when the caller examines many queues.
create or replace function _has_group_limits(queue_id bigint)
returns setof boolean
language sql
stable
as $$
  select exists (
      select from queue_option o
      where o.queue_id = _has_group_limits.queue_id and o.name = 'group_rate_limit'
      offset 0)
    or exists (select from group_setting s where s.queue_id = _has_group_limits.queue_id offset 0)
$$;
