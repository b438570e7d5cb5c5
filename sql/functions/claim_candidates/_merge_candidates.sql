-- _merge_candidates: merges ungrouped jobs (free) and grouped candidates into claim order.
--
-- Notes:  A job that was released or unparked has a new run_at. It takes that of the later jobs of
--         its tenant and priority, so it stays first if the claim leases only some of them.
create or replace function _merge_candidates(free bigint[], candidates tid[])
returns tid[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return array(
    select x.ctid
    from job x
    where x.ctid = any (candidates || array(
      select y.ctid from job y where y.id = any (free) and y.group_key is null))
    window later_in_group as (
      partition by x.group_key collate "C",
        case when x.group_key is null then x.id else x.lane_id end
      order by _group_position(x) desc, x.id desc)
    order by x.lane_id desc, min(x.run_at) over later_in_group, min(x.id) over later_in_group,
      _group_position(x), x.id);
end
$$;
