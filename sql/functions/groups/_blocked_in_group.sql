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
      select * from _holders_in_group(_queue_of(holder.lane_id), holder.group_key, clock) j
      where j.run_at > clock
      order by j.run_at
      limit _holder_lookahead()
    ) h
    where (h.group_position, h.id) < (_group_position(holder), holder.id)
  ) or exists (
    select from dead_job d
    where d.queue_id = _queue_of(holder.lane_id) and d.group_key = holder.group_key and d.blocks
    offset 0
  );
end
$$;
