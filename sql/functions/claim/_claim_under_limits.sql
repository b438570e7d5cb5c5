-- _claim_under_limits: claims as many of n jobs as max_running, rate_limit and the queue's named
-- limits allow.
--
-- Locks:  as _lock_limit_usage; tries _named_limit_lock_key for each named limit, held until the
--         transaction ends; as _lease_in_rounds.
-- Raises: as _lease_in_rounds.
-- Notes:  The arguments are those of _lease_in_rounds.
create or replace function _claim_under_limits(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  together boolean,
  popping boolean,
  has_side_rows boolean,
  write_limit bigint
)
returns setof claimed_job
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  reserved_locks constant integer := 400;
  -- A claim under named limits counts as this many locks. That keeps a call with many such queues
  -- short, since it holds the limits, and its jobs start only when it returns.
  named_limit_weight constant integer := 25;
  target constant queue := _find_queue(queue);
  limits constant text[] := (select * from _queue_limits(target.id));
  clock constant timestamptz := _now();
  state throttle;
begin
  if target.paused then
    return;
  end if;
  perform _require_read_committed('claiming from a queue with groups or limits');
  -- A call that claims from many queues reserves most of its locks for those that can start a job.
  if _locks_left() < reserved_locks and limits is null then
    if (next_run_at(queue) <= _now()) is not true or _limited_until(target) > _now() then
      return;
    end if;
  end if;

  -- 1. Apply the queue's own limits. One claim per queue proceeds at a time, and the state is null
  -- if another holds the limit lock.
  if coalesce(target.max_running, target.rate_limit) is not null then
    perform _spend_locks(1);
    state := _lock_limit_usage(target);
    n := least(
      n,
      target.max_running - cardinality(state.job_ids),
      target.rate_limit - (select coalesce(sum(c), 0)::integer from unnest(state.counted) c));
    if n < 1 or state.queue_id is null then
      return;
    end if;
  end if;

  -- 2. Lock the named limits. A claim never waits for these locks, so it cannot deadlock.
  if limits is not null then
    -- The consumers of an empty queue must not make the claims of other queues fail.
    -- _first_due_at would miss a job whose group has several slots, behind one that is not due.
    if not exists (
      select from _lane_heads(target.id, clock) l
      cross join _due_in_lane(l.id, l.head, l.head_id, clock) j
      where j.lease_until is null)
    then
      return;
    end if;
    perform _spend_locks(named_limit_weight);
    for i in 1..cardinality(limits) loop
      -- test point: named limit lock
      if not pg_try_advisory_xact_lock(_named_limit_lock_key(limits[i])) then
        return;
      end if;
    end loop;
  end if;

  -- 3. Lease the jobs, and count them toward the queue's own limits.
  if state.queue_id is null then
    return query select * from _lease_in_rounds(queue, worker, n, visibility_timeout, max_bytes,
      together, popping, has_side_rows, write_limit, limits);
    return;
  end if;
  return query
  with claimed as materialized (
    select * from _lease_in_rounds(queue, worker, n, visibility_timeout, max_bytes, together,
      popping, has_side_rows, write_limit, limits)
  ), recorded as (
    insert into throttle (queue_id, job_ids, tokens, counted_until, counted, counted_for)
    select target.id, state.job_ids || array_agg(c.job_id), state.tokens || array_agg(c.token),
      state.counted_until || (max(c.observed_at) + target.rate_interval),
      state.counted || count(*)::integer, target.rate_interval
    from claimed c
    having count(*) > 0
  ), superseded as (
    delete from throttle t
    where t.queue_id = target.id and t.seq = state.seq and exists (select from claimed)
  )
  select * from claimed;
end
$$;
