-- _lock_jobs_to_recover: locks up to n jobs of a lane that no claim can reach, and the expired
-- leases past its head. It returns their ids by kind, with null for a kind that has none.
--
-- Locks:  the job rows (SKIP LOCKED).
-- Raises: nothing.
-- Notes:  A job with an expired lease is `exhausted` at max_attempts or max_crashes, and otherwise
--         `retryable`. A `late` job has no lease, and was committed after the head had passed it.
create or replace function _lock_jobs_to_recover(
  lane_id bigint,
  bounds mark,
  n integer,
  n_past_head integer,
  clock timestamptz,
  out retryable bigint[],
  out exhausted bigint[],
  out late bigint[]
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  with candidates as (
    -- Almost all running jobs lie between tail and head, so lease_until needs no index.
    select j.id, j.run_at, j.expires_at
    from job j
    where j.lane_id = _lock_jobs_to_recover.lane_id
      and j.lane_id > 0
      and (j.run_at, j.id) >= (bounds.tail, bounds.tail_id)
      and (j.run_at, j.id) < (bounds.head, bounds.head_id)
      and (j.lease_until is null or j.lease_until <= clock)
    order by j.run_at, j.id
    -- A job behind a longer run of expired jobs waits until that run shrinks.
    limit n::bigint + _max_expired_run()
  ), below_head as (
    select locked.*
    from candidates seen
    cross join lateral (
      select j.id, j.lease_until, j.attempt, j.max_attempts, j.settings
      from job j
      where j.id = seen.id
        -- Under the lock, these exclude a job that was concurrently requeued, claimed or renewed.
        and j.run_at = seen.run_at
        and (j.lease_until is null or j.lease_until <= clock)
      for update of j skip locked
    ) locked
    -- Jobs past expires_at are left to _dead_letter_expired.
    where seen.expires_at is null or seen.expires_at > clock
    limit n
  ), past_head as (
    select j.id, j.lease_until, j.attempt, j.max_attempts, j.settings
    from job j
    where j.id = any (_expired_leases_past_head(
        _lock_jobs_to_recover.lane_id, bounds.head, bounds.head_id, n_past_head))
      -- Under the lock, this excludes a lease that was concurrently renewed.
      and j.lease_until <= clock
    for update of j skip locked
  ), classified as materialized (
    select l.id, l.lease_until is not null as claimed,
      l.attempt >= coalesce(
        l.max_attempts,
        (select q.max_attempts from queue q where q.version = l.settings))
      -- No max_crashes is low enough for an earlier attempt.
      or (l.attempt > _crashes_until_isolated() and _max_crashes_error(l.id) is not null)
      as last_attempt
    from (select * from below_head union all select * from past_head) l
  )
  select
    array_agg(c.id) filter (where c.claimed and not c.last_attempt),
    array_agg(c.id order by c.id) filter (where c.claimed and c.last_attempt),
    array_agg(c.id) filter (where not c.claimed)
  into retryable, exhausted, late
  from classified c;
end
$$;
