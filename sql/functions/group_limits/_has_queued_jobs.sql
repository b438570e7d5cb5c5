-- _has_queued_jobs: returns whether a group has a due job that is neither parked nor a holder.
--
-- Notes:  It reads backward, because the entries of parked jobs precede the others.
create or replace function _has_queued_jobs(queue_id bigint, key text, clock timestamptz)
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
  return exists (
    select from job j
    where _queue_of(j.lane_id) = queue_id
      and j.group_key = key
      and j.turn = _turn_queued()
      and _group_position(j) between _queue_tail(queue_id, clock) and clock
      and j.run_at <= clock
    order by _group_position(j) desc, j.id desc
    offset 0);
end
$$;
