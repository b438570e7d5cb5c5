-- _sweep_lane: recovers a lane's expired leases and the jobs committed below its head.
--
-- Locks:  the job rows (SKIP LOCKED); as _dead_letter_jobs, _requeue_swept_jobs and _advance_tail.
-- Raises: nothing.
-- Notes:  Claims start at the head, so they reach neither kind of job. `whole` is true for sweep
--         and sweep_queue, which search further than the maintenance in a claim.
create or replace function _sweep_lane(
  lane_id bigint,
  n integer,
  whole boolean,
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
declare
  clock constant timestamptz := _now();
  n_past_head constant integer := case when whole then n else _jobs_checked_past_head() end;
  bounds mark := _sweep_bounds(lane_id, clock);
  horizon timestamptz;
  locked record;
  failed bigint[];
  errors text[];
begin
  -- The horizon comes first, so that later statements see every job that was committed before it.
  horizon := _producer_horizon(lane_id, bounds.tail);
  if whole then
    -- Jobs lie below the tail if they were enqueued after the clock was set back.
    bounds.tail := '-infinity';
  end if;

  locked := _lock_jobs_to_recover(lane_id, bounds, n, n_past_head, clock);
  if locked.exhausted is not null then
    -- Dead-lettering copies a job and its descendants. Jobs beyond the budget stay as they are.
    locked.exhausted := _jobs_within_budget('leases', locked.exhausted);
  end if;

  -- Each expired lease is a failed attempt. _expiry_errors returns the errors in id order.
  if locked.retryable is not null or locked.exhausted is not null then
    failed := array(select unnest(locked.retryable || locked.exhausted) order by 1);
    errors := _expiry_errors(failed);
    perform _record_errors(failed, errors);
  end if;

  exhausted := case when locked.exhausted is null then 0 else _dead_letter_jobs(
    locked.exhausted, 'max attempts exceeded', _expiry_errors(locked.exhausted)) end;

  recovered := coalesce(cardinality(locked.retryable), 0)::bigint;
  late := coalesce(cardinality(locked.late), 0)::bigint;
  if recovered + late > 0 then
    perform _requeue_swept_jobs(lane_id, locked.retryable, locked.late, failed, errors);
  end if;

  -- test point: sweep tail
  perform _advance_tail(lane_id, bounds, horizon, clock,
    unfinished => exhausted + recovered + late >= n or (_budget_left('leases')).n = 0);
end
$$;
