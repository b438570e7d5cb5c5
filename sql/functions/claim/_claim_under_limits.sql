-- _claim_under_limits: claims as many of n jobs as max_running and rate_limit allow.
--
-- Locks:  as _lock_limit_usage and _run_claim_rounds.
-- Raises: as _run_claim_rounds.
-- Notes:  The arguments are those of _run_claim_rounds.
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
  target constant queue := _find_queue(queue);
  state throttle;
begin
  if target.paused then
    return;
  end if;
  perform _require_read_committed('claiming from a queue with groups or limits');
  -- A call that claims from many queues reserves most of its locks for those that can start a job.
  if _locks_left() < reserved_locks then
    if (next_run_at(queue) <= _now()) is not true or _limited_until(target) > _now() then
      return;
    end if;
  end if;
  perform _spend_locks(1);
  state := _lock_limit_usage(target);
  n := least(
    n,
    target.max_running - cardinality(state.job_ids),
    target.rate_limit - (select coalesce(sum(c), 0)::integer from unnest(state.counted) c));
  -- One claim per queue proceeds at a time. The state is null if another holds the limit lock.
  if n < 1 or state.queue_id is null then
    return;
  end if;
  return query
  with claimed as materialized (
    select * from _run_claim_rounds(queue, worker, n, visibility_timeout, max_bytes, together,
      popping, has_side_rows, write_limit)
  ), recorded as (
    insert into throttle (queue_id, job_ids, tokens, counted_until, counted)
    select target.id, state.job_ids || array_agg(c.job_id), state.tokens || array_agg(c.token),
      -- Starts in the same hundredth of the interval share an entry, which bounds the arrays. They
      -- count for one interval from the end of that hundredth.
      state.counted_until || date_bin(
          target.rate_interval / 100, max(c.observed_at), timestamptz '2000-01-01 00:00:00+00')
        + target.rate_interval * 1.01,
      state.counted || count(*)::integer
    from claimed c
    having count(*) > 0
  ), superseded as (
    delete from throttle t
    where t.queue_id = target.id and t.seq = state.seq and exists (select from claimed)
  )
  select * from claimed;
end
$$;
