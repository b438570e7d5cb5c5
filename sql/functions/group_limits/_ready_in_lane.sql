-- _ready_in_lane: examines the first n due jobs of a lane that have no valid lease. It returns how
-- many are ready and since when, and how many belong to a paused or exhausted group.
--
-- Notes:  The limits of each group are read once.
create or replace function _ready_in_lane(
  target queue,
  lane bigint,
  n bigint,
  clock timestamptz,
  out ready bigint,
  out oldest timestamptz,
  out held bigint
)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  tail constant timestamptz := (select m.tail from _watermark(lane) m where m.tail <= clock);
begin
  select coalesce(sum(g.jobs) filter (where l.held_until is null), 0)::bigint,
    min(g.since) filter (where l.held_until is null),
    coalesce(sum(g.jobs) filter (where l.held_until is not null), 0)::bigint
  into ready, oldest, held
  from (
    select x.group_key, count(*) as jobs, min(x.since) as since
    from (
      select j.group_key, coalesce(j.lease_until, j.run_at) as since
      from _due_in_lane(lane, tail, null, clock) j
      where j.lease_until is null or j.lease_until <= clock
      limit n
    ) x
    group by x.group_key
  ) g
  cross join lateral _group_limits(target, g.group_key, clock) l;
end
$$;
