-- _blocked_in_group: returns whether a retried or released job must wait for another in its group.
-- That is an earlier slot holder that is not yet due, or a blocking dead job.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _blocked_in_group(holder job)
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
    where _queue_of(j.lane_id) = _queue_of(holder.lane_id)
      and j.group_key = holder.group_key
      and j.turn = _turn_holds_slot()
      and j.run_at > _now()
      and (coalesce(j.resume_at, j.run_at), j.id)
        < (coalesce(holder.resume_at, holder.run_at), holder.id)
    offset 0
  ) or exists (
    select from dead_job d
    where d.queue_id = _queue_of(holder.lane_id) and d.group_key = holder.group_key and d.blocks
    offset 0
  );
end
$$;
