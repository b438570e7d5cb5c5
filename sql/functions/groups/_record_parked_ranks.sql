-- _record_parked_ranks: writes the hints for those of the jobs that are parked in a tenant, above
-- the lowest lane of their queue.
--
-- Locks:  none. The caller has locked the jobs.
create or replace function _record_parked_ranks(job_ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  insert into parked_rank (queue_id, group_key, lane_id, group_position, job_id, sweep_at)
  select g.queue_id, g.group_key, u.lane_id, u.position, u.id, _now() + interval '1 hour'
  from (
    select _queue_of(j.lane_id) as queue_id, j.group_key, array_agg(j.id) as ids,
      array_agg(j.lane_id) as lanes, array_agg(j.resume_at) as positions
    from (
      select x.id, x.lane_id, x.group_key, x.turn, x.resume_at from job x where x.id = any (job_ids)
      offset 0
    ) j
    where j.turn = _turn_parked_group()
    group by 1, 2
  ) g
  cross join lateral (
    select min(l.id) from lane l
    where l.id between _first_lane(g.queue_id) and _last_lane(g.queue_id)
  ) lowest (id)
  cross join lateral unnest(g.ids, g.lanes, g.positions) u (id, lane_id, position)
  where (select * from _is_tenant(g.queue_id, g.group_key)) and u.lane_id > lowest.id;
end
$$;
