-- _expires_for: returns whether the claims of a queue expire the jobs of a lane before others:
-- those of the queue itself, and those that become its dead letters.
create or replace function _expires_for(queue_id bigint, lane_id bigint)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return _queue_of(lane_id) = queue_id or coalesce(queue_id = (
    select q.dead_letter_queue_id from queue q where q.id = _queue_of(lane_id) and q.current
  ), false);
end
$$;
