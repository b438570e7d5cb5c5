-- _sweep_lane: recovers a lane's expired leases and the jobs committed below its head.
--
-- Locks:  the job rows (SKIP LOCKED); as _move_recovery_cursor, _cancel_superseded,
--         _dead_letter_exhausted, _recover_leases, _requeue_late_jobs and _advance_tail.
-- Raises: as _dead_letter_exhausted.
-- Notes:  A lane's jobs are ordered by run time. Claims start at the position `head`, so they reach
--         neither kind of job. No unfinished job lies before `tail`, where this search starts.
--         `whole` is true for sweep and sweep_queue, which search further than a claim does.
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
  n_late constant integer := least(n, (_budget_left('late')).n);
  bounds mark := _sweep_bounds(lane_id, clock);
  searched mark;
  recovery_cursor mark;
  horizon timestamptz;
  locked record;
  refunded bigint[];
  failed bigint[];
  errors text[];
  cancelled bigint[];
begin
  -- Choose the range. No open producer can add a job before the horizon. It is read first, so that
  -- later statements see all jobs before it.
  horizon := _producer_horizon(lane_id, bounds.tail);
  if whole then
    -- Jobs lie below the tail if they were enqueued after the clock was set back.
    bounds.tail := '-infinity';
  end if;
  -- A backlog of expired or late jobs can be longer than one search. The next search continues
  -- where that one stopped, so that the leases behind the backlog do not wait for it.
  searched := bounds;
  select * into recovery_cursor from _watermark(_recovery_cursor_id(lane_id));
  if (recovery_cursor.tail, recovery_cursor.tail_id) > (bounds.tail, bounds.tail_id) then
    searched.tail := recovery_cursor.tail;
    searched.tail_id := recovery_cursor.tail_id;
  end if;

  -- Lock the jobs. An expired lease makes a job `retryable`, or `exhausted` at max_attempts or
  -- max_crashes. A `late` job was committed after the head had passed it.
  locked := _lock_recoverable_jobs(lane_id, searched, n, n_late, n_past_head, clock);
  if coalesce(locked.stopped_id, recovery_cursor.tail_id) is not null then
    perform _move_recovery_cursor(lane_id, locked.stopped_at, locked.stopped_id);
  end if;
  if whole and searched.tail_id <> bounds.tail_id and locked.stopped_id is null then
    -- Leases before the cursor may have expired too, so the caller must sweep again.
    perform _spend_budget('search', (_budget_left('search')).n);
  end if;
  if locked.exhausted is not null then
    -- Dead-lettering copies a job and its descendants. The budget limits the rows and bytes of a
    -- call, and the jobs beyond it stay as they are.
    locked.exhausted := _jobs_within_budget('leases', locked.exhausted);
  end if;

  -- An expired lease is a failed attempt, unless its consumer has announced its stop.
  -- _expiry_errors returns the errors in id order.
  if locked.retryable is not null or locked.exhausted is not null then
    refunded := array(
      select j.id from job j where j.id = any (locked.retryable) and _is_refunded(j.id, j.token)
      order by j.id);
    failed := array(
      select unnest(locked.retryable || locked.exhausted) except select unnest(refunded)
      order by 1);
    errors := _expiry_errors(failed);
    perform _record_errors(failed, errors);
    cancelled := _cancel_superseded(failed, errors);
    if cancelled <> '{}' then
      locked.retryable := _without_ids(locked.retryable, cancelled);
      locked.exhausted := _without_ids(locked.exhausted, cancelled);
    end if;
  end if;

  exhausted := case when locked.exhausted is null then 0
    else _dead_letter_exhausted(locked.exhausted) end;

  -- Give the others a run time after the head, and no lease.
  recovered := coalesce(cardinality(locked.retryable), 0)::bigint;
  late := coalesce(cardinality(locked.late), 0)::bigint;
  if recovered > 0 then
    perform _recover_leases(locked.retryable, failed, errors, refunded);
  end if;
  if late > 0 then
    perform _requeue_late_jobs(lane_id, locked.late);
  end if;
  if refunded <> '{}' then
    -- As in release_many, this follows the refund, because it reads the number of attempts.
    recovered := recovered - cardinality(_cancel_superseded(refunded, null));
  end if;

  -- Move the tail up to the oldest job that remains. If a limit was reached, sweep again soon.
  -- _recover_late_jobs may have used the limit on late jobs, and needs no further search.
  -- test point: sweep tail
  perform _advance_tail(lane_id, bounds, horizon, clock,
    unfinished => coalesce(cardinality(failed || refunded), 0) >= n or late >= greatest(n_late, 1)
      or locked.stopped_id is not null or (_budget_left('leases')).n = 0);
end
$$;
