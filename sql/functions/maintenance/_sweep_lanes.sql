-- _sweep_lanes: recovers expired leases and late commits in the lanes of a queue.
--
-- Locks:  as _recover_late_jobs and _sweep_lane.
-- Notes:  Handles the lanes that are due, or with `whole` every lane, from the highest priority
--         down until the call's budget is spent. n limits the jobs of each lane.
create or replace function _sweep_lanes(
  queue_id bigint,
  n integer,
  whole boolean default false,
  out recovered bigint,
  out exhausted bigint,
  out late bigint
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  -- With defer_maintenance, the session's later claims of this second will not sweep.
  due_by constant timestamptz := case when _defers_maintenance()
    then to_timestamp(_sweep_second(date_part('epoch', clock)) + 1 - _maintenance_interval())
    else clock end;
  lane bigint;
  swept record;
begin
  recovered := 0::bigint;
  exhausted := 0::bigint;
  late := _recover_late_jobs(queue_id, least(n, (_budget_left('late')).n));
  if late > 0 then
    perform _spend_budget('late', late);
  end if;
  for lane in
    select l.id
    from (
      select distinct i.id from lane i
      where i.id between _first_lane(_sweep_lanes.queue_id) and _last_lane(_sweep_lanes.queue_id)
    ) l
    left join _watermark(l.id) m on true
    where whole
      or _lane_sweep_is_due(m, due_by)
      -- The watermark does not show leases past the head.
      or cardinality(_expired_leases_past_head(
        l.id, m.head, m.head_id, _jobs_checked_past_head())) > 0
    order by l.id desc
  loop
    n := least(n, (_budget_left('leases')).n);
    exit when n = 0;
    swept := _sweep_lane(lane, n, whole);
    -- _jobs_within_budget has already charged the exhausted jobs.
    perform _spend_budget('leases', swept.recovered), _spend_budget('late', swept.late);
    recovered := recovered + swept.recovered;
    exhausted := exhausted + swept.exhausted;
    late := late + swept.late;
  end loop;
  if recovered + late > 0 then
    perform _notify_if_idle(queue_id);
  end if;
end
$$;
