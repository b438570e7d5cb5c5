-- _is_tenant: returns one row, which is true if a group has several slots. Otherwise it is a
-- sequence.
--
-- Notes:  The planner inlines this function, so the caller's settings apply.
create or replace function _is_tenant(queue_id bigint, key text)
returns setof boolean
language sql
stable
as $$
  select 1 < coalesce(
    (select s.group_limit from group_setting s
      where s.queue_id = _is_tenant.queue_id and s.group_key = key),
    (select q.group_limit from queue q where q.id = _is_tenant.queue_id and q.current))
$$;
