-- _lock_recoverable_jobs: locks the jobs of a lane that no claim can reach, and the expired leases
-- past its head. It returns their ids by kind, with null for a kind that has none.
--
-- Locks:  the job rows (SKIP LOCKED).
-- Notes:  A job with an expired lease is `exhausted` at max_attempts or max_crashes, unless
--         _is_refunded holds, and otherwise `retryable`.
--         A `late` job has no lease, and was committed after the head had passed it.
--         Between the bounds, it locks up to n expired leases and n_late late jobs. If the search
--         stops before the head, `stopped_at` and `stopped_id` are the last position that it read.
create or replace function _lock_recoverable_jobs(
  lane_id bigint,
  bounds mark,
  n integer,
  n_late integer,
  n_past_head integer,
  clock timestamptz,
  out retryable bigint[],
  out exhausted bigint[],
  out late bigint[],
  out stopped_at timestamptz,
  out stopped_id bigint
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
  max_read constant bigint := n::bigint + _max_expired_run();
begin
  with candidates as materialized (
    -- Almost all running jobs lie between tail and head, so lease_until needs no index.
    select j.id, j.run_at, j.expires_at, j.lease_until
    from job j
    where j.lane_id = _lock_recoverable_jobs.lane_id
      and j.lane_id > 0
      and (j.run_at, j.id) >= (bounds.tail, bounds.tail_id)
      and (j.run_at, j.id) < (bounds.head, bounds.head_id)
      and (j.lease_until is null or j.lease_until <= clock)
    order by j.run_at, j.id
    limit max_read
  ), below_head as (
    -- Each kind has its own limit, so that it does not wait for a backlog of the other.
    select of_kind.*
    from (values (true, n), (false, n_late)) kind (is_leased, max_jobs)
    cross join lateral (
      select locked.*
      from candidates seen
      cross join lateral (
        select j.id, j.token, j.lease_until, j.attempt, j.max_attempts, j.settings
        from job j
        where j.id = seen.id
          -- Under the lock, these exclude a job that was concurrently requeued, claimed or renewed.
          and j.run_at = seen.run_at
          and (j.lease_until is null or j.lease_until <= clock)
        for update of j skip locked
      ) locked
      where (seen.lease_until is not null) = kind.is_leased
        -- Jobs past expires_at are left to _dead_letter_expired.
        and (seen.expires_at is null or seen.expires_at > clock)
      limit kind.max_jobs
    ) of_kind
  ), past_head as (
    select j.id, j.token, j.lease_until, j.attempt, j.max_attempts, j.settings
    from job j
    where j.id = any (_expired_leases_past_head(
        _lock_recoverable_jobs.lane_id, bounds.head, bounds.head_id, n_past_head))
      -- Under the lock, this excludes a lease that was concurrently renewed.
      and j.lease_until <= clock
    for update of j skip locked
  ), classified as materialized (
    select l.id, l.lease_until is not null as claimed,
      l.attempt >= coalesce(
        l.max_attempts,
        (select q.max_attempts from queue q where q.version = l.settings))
        and not _is_refunded(l.id, l.token)
      -- No max_crashes is low enough for an earlier attempt.
      or (l.attempt > _crashes_until_isolated() and _max_crashes_error(l.id) is not null)
      as last_attempt
    from (select * from below_head union all select * from past_head) l
  ), last_read as (
    select seen.run_at, seen.id from candidates seen offset max_read - 1
  )
  select
    array_agg(c.id) filter (where c.claimed and not c.last_attempt),
    array_agg(c.id order by c.id) filter (where c.claimed and c.last_attempt),
    array_agg(c.id) filter (where not c.claimed),
    (select r.run_at from last_read r),
    (select r.id from last_read r)
  into retryable, exhausted, late, stopped_at, stopped_id
  from classified c;
end
$$;
