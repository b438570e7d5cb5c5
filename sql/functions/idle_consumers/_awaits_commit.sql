-- _awaits_commit: returns whether a job of a queue may become claimable without a notification,
-- because its producer is still open or has committed it below the head.
--
-- Locks:  as _has_open_producer.
-- Raises: nothing.
create or replace function _awaits_commit(queue_id bigint)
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
  return (select * from _has_open_producer(queue_id))
    or exists (
      select from passed_producer p
      where p.lane_id between _first_lane(queue_id) and _last_lane(queue_id));
end
$$;
