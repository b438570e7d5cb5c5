-- _sweep_bounds: returns the watermark between whose tail and head a lane is swept.
create or replace function _sweep_bounds(lane_id bigint, clock timestamptz)
returns mark
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  bounds mark;
begin
  -- A head in the future means that the clock was set back; see _watermark.
  select * into bounds
  from _watermark(_sweep_bounds.lane_id) m where m.head <= clock + interval '1 second';
  if not found then
    -- The range is then empty. No job is older than its queue, unless the clock was set back.
    select case when min(q.created_at) <= clock then min(q.created_at) else '-infinity' end
    into bounds.head
    from queue q where q.id = _queue_of(lane_id);
    bounds.tail := bounds.head;
    bounds.head_id := 0::bigint;
    bounds.tail_id := 0::bigint;
  end if;
  return bounds;
end
$$;
