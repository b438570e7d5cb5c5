-- _blocked_in_group: returns whether a retried or released job must wait for another in its group.
-- That is an earlier slot holder that is not yet due, or a blocking dead job.
--
-- Notes:  A group with unlimited slots can have any number of holders, so only the next are read.
--         A wrong false merely makes a consumer claim sooner.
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
declare
  clock constant timestamptz := _now();
begin
  return exists (
    select
    from (
      select j.id, coalesce(j.resume_at, j.run_at) as due
      from job j
      where _queue_of(j.lane_id) = _queue_of(holder.lane_id)
        and j.group_key = holder.group_key
        and j.turn = _turn_holds_slot()
        and j.run_at > clock
      order by j.run_at
      limit _holder_lookahead()
    ) h
    where (h.due, h.id) < (coalesce(holder.resume_at, holder.run_at), holder.id)
  ) or exists (
    select from dead_job d
    where d.queue_id = _queue_of(holder.lane_id) and d.group_key = holder.group_key and d.blocks
    offset 0
  );
end
$$;
