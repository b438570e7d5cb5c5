-- _lane_heads: returns the lanes of a queue in claim order, each with its watermarks. Each priority
-- has a lane, and the highest comes first.
--
-- Notes:  The watermarks are null if the lane has none, or if the clock was set back before its
--         head. The planner inlines this function, so the caller's settings apply.
create or replace function _lane_heads(queue_id bigint, clock timestamptz)
returns table (id bigint, head timestamptz, head_id bigint, tail timestamptz)
language sql
stable
as $$
  select l.id, m.head, m.head_id, m.tail
  from (
    select distinct i.id from lane i
    where i.id between _first_lane(queue_id) and _last_lane(queue_id)
    order by i.id desc
  ) l
  left join _watermark(l.id) m on m.head <= clock
$$;
