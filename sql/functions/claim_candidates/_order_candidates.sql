-- _order_candidates: merges ungrouped jobs (free) and grouped candidates into claim order.
--
-- Notes:  Claim order is by priority and run time, but each group keeps its input order: its first
--         job takes the sort position of its highest-ranked job, and so on.
create or replace function _order_candidates(free bigint[], candidates tid[], one_per_group boolean)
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
  if one_per_group then
    return array(
      select x.ctid
      from job x
      where x.ctid = any (candidates || array(
        select y.ctid from job y where y.id = any (free) and y.group_key is null))
      order by x.lane_id desc, x.run_at, x.id);
  end if;
  return array(
    with candidate as (
      select x.ctid, '' as key, 0::bigint as idx, x.lane_id, x.run_at, x.id
      from job x where x.id = any (free) and x.group_key is null
      union all
      select u.ctid, concat('of ', x.group_key), u.idx, x.lane_id, x.run_at, x.id
      from unnest(candidates) with ordinality u (ctid, idx)
      cross join lateral (select y.* from job y where y.ctid = u.ctid offset 0) x
    ), ranked as (
      select c.*,
        row_number() over (partition by c.key order by c.idx, c.lane_id desc, c.run_at, c.id)
          as turn,
        row_number() over (partition by c.key order by c.lane_id desc, c.run_at, c.id) as rank
      from candidate c
    )
    select r.ctid
    from ranked r
    join ranked s on s.rank = r.turn and s.key = r.key
    order by s.lane_id desc, s.run_at, s.id
  );
end
$$;
