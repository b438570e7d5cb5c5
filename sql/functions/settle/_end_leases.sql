-- _end_leases: ends the leases of jobs and returns the jobs to their queues. It returns their ids
-- in ascending order. Every retry, release and recovery of an expired lease does so here.
--
-- Locks:  as _register_job_lanes and _free_tenant_slots. The caller has locked the jobs, and
--         notifies idle consumers.
-- Notes:  ids must ascend, and may include jobs that the caller has ended since it locked them.
--         delays and errors parallel ids. A null delay means the job's backoff, and a null error
--         keeps its last one. The jobs in `refunded`, which must ascend too, use no attempt.
--         `expired` means that a sweep ends the leases, instead of their consumer.
--         A job that ends is deleted instead. A parent that runs again after its children is
--         reinserted by _reinsert_parents.
create or replace function _end_leases(
  ids bigint[],
  delays interval[],
  errors text[],
  refunded bigint[],
  expired boolean default false
)
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  -- Claims do not scan below the watermark, so even a job without a delay needs a new run_at.
  stamp constant timestamptz := _register_job_lanes(ids);
  ended bigint[];
  woken_parents bigint[];
  yielding bigint[];
  queue_ids bigint[];
begin
  with updated as (
    update job j
    set lease_until = null,
      worker = null,
      -- The token is not refunded, because a fencing token must never decrease.
      attempt = j.attempt - _is_in_sorted(j.id, refunded)::integer,
      last_error = coalesce(left(errors[width_bucket(j.id, ids)], 8192), j.last_error),
      run_at = _batch_clock(stamp) + coalesce(_fixed_interval(delays[width_bucket(j.id, ids)]), (
        select _job_backoff(j.attempt, j.retry_backoff, j.retry_factor, j.retry_delay,
          j.retry_max_delay, j.retry_jitter, q)
        from queue q where q.version = j.settings)),
      -- A job in a group keeps its position and its slot, except as below.
      resume_at = case when j.group_key is not null then _group_position(j) end,
      turn = case when j.turn is not null then _turn_holds_slot() end,
      -- Jobs of its group may be parked behind a recovered job.
      awaited = case when expired then j.awaited or j.turn is not null else j.awaited end
    where j.id = any (ids)
    returning j.id, j.children, j.lane_id,
      j.group_key is not null and (j.run_at > _now() or j.awaited) as may_yield
  )
  select coalesce(array_agg(u.id order by u.id), '{}'),
    array_agg(u.id) filter (where u.children = 0), array_agg(u.id) filter (where u.may_yield),
    array_agg(_queue_of(u.lane_id)) filter (where u.may_yield)
  into ended, woken_parents, yielding, queue_ids
  from updated u;

  -- A tenant has no order to protect, so its other jobs run during a delay. Without one, a parked
  -- job may have a higher priority.
  if yielding is not null then
    -- This test costs sequences half as much as the call.
    if exists (
      select from queue q where q.id = any (queue_ids) and q.current and q.group_limit > 1
      union all
      select from group_setting s where s.queue_id = any (queue_ids))
    then
      perform _free_tenant_slots(yielding);
    end if;
  end if;

  -- A parent that a wait woke early has children = 0. If its children have ended since, the next
  -- claim must evaluate it again, so that its handler learns of them. After an attempt that failed
  -- by expiry, that is left to the job's ack, which makes it run again (_requeue_parents).
  if woken_parents is not null then
    update job j
    set children = null, turn = coalesce(j.turn, _turn_queued())
    where j.id = any (woken_parents)
      and (not expired or _is_in_sorted(j.id, refunded))
      and exists (select from link l where l.job_id = j.id and l.child offset 0)
      and not exists (select from link l where l.job_id = j.id and l.outcome is null offset 0);
  end if;
  return ended;
end
$$;
