-- _merge_candidates: merges ungrouped jobs (free) and grouped candidates into claim order.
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
    order by x.lane_id desc, x.run_at, x.id);
end
$$;
