-- _queue_lanes: returns the lanes of a queue, each with the position from which to read its jobs.
--
-- Notes:  The position is the lane's tail watermark, unless the clock was set back before it.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _queue_lanes(queue_id bigint, clock timestamptz)
returns table (id bigint, tail timestamptz, tail_id bigint)
language sql
stable
as $$
  select l.id, coalesce(m.tail, '-infinity'), coalesce(m.tail_id, 0)
  from (
    select distinct i.id from lane i
    where i.id between _first_lane(queue_id) and _last_lane(queue_id)
  ) l
  left join _watermark(l.id) m on m.tail <= clock
$$;
