-- _sweep_queue: sweeps a queue's lanes, dead jobs, dedup keys and deferred unparks. Returns a count
-- for each task.
--
-- Locks:  as the functions that it calls, which skip locked jobs.
-- Notes:  n and the call's budget (_budget) limit each task. `whole` is true for sweep and
--         sweep_queue, and false for a claim.
create or replace function _sweep_queue(
  queue_id bigint,
  n integer,
  whole boolean default false,
  out recovered bigint,
  out exhausted bigint,
  out late bigint,
  out expired bigint,
  out purged bigint,
  out stranded bigint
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
  target queue;
  keys bigint;
begin
  select * into recovered, exhausted, late from _sweep_lanes(queue_id, n, whole);
  -- No worker reports the end of these attempts.
  if recovered + exhausted > 0 then
    perform _add_to_series(
      queue_id, _now(), jsonb_build_object('retried', recovered, 'dead', exhausted));
  end if;
  -- sweep and sweep_queue choose the jobs to expire themselves.
  expired := case when whole then 0::bigint
    else _expire_in_queue(queue_id, least(n, (_budget_left('expiry')).n), whole) end;

  -- Most sweeps of a claim find nothing outside the lanes, and one query shows that.
  if not whole and not exists (select from dead_scan s where s.queue_id = _sweep_queue.queue_id)
    and _nothing_to_sweep(queue_id, _now())
  then
    purged := 0::bigint;
    stranded := 0::bigint;
    return;
  end if;

  -- A dropped queue has no current version, so its last one decides how long dead jobs stay.
  select * into target
  from queue q where q.id = _sweep_queue.queue_id order by q.current desc, q.version desc limit 1;
  keys := _sweep_keys(queue_id, least(n, (_budget_left('keys')).n), whole);
  perform _spend_budget('keys', keys);
  purged := _purge_dead_jobs(target, n) + keys;

  n := least(n, (_budget_left('unparks')).n);
  -- As a safeguard, a whole sweep looks for groups that have parked jobs and an unused slot.
  if whole and target.current and exists (
    select from lane l
    where l.id between _first_lane(target.id) and _last_lane(target.id) and l.ordered)
  then
    perform _defer_group_unparks(target, n);
  end if;
  stranded := _retry_unparks(queue_id, n);
  perform _spend_budget('unparks', stranded);
end
$$;
