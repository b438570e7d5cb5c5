-- _group_cursors: returns the current position of round robin in each lane of a queue that has
-- groups. A lane without one has the empty key, which starts a new round.
--
-- Notes:  The planner inlines this function, so the caller's settings apply.
create or replace function _group_cursors(queue_id bigint)
returns setof group_cursor
language sql
stable
as $$
  select l.id, c.step, c.writer, coalesce(c.group_key, '')
  from (
    select distinct i.id from lane i
    where i.id between _first_lane(queue_id) and _last_lane(queue_id) and i.ordered
  ) l
  left join lateral (
    select * from group_cursor x where x.lane_id = l.id order by x.step desc, x.writer desc limit 1
  ) c on true
$$;
