-- _requeue_swept_jobs: gives retryable and late jobs a new run_at above their lane's head, where
-- claims find them.
--
-- Locks:  as _record_suspects, _record_crashes, _record_stopped_attempts and _register_producer.
--         The caller has locked the jobs.
-- Notes:  failed has the ids of the expired leases that use their attempts, in ascending order, and
--         errors has their errors. The other retryable jobs are changed as by release_many.
create or replace function _requeue_swept_jobs(
  lane_id bigint,
  retryable bigint[],
  late bigint[],
  failed bigint[],
  errors text[]
)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  -- Any other error than _expiry_error means that the attempt reached max_run_time.
  overdue constant bigint[] := array(
    select u.id from unnest(failed, errors) u (id, error) where u.error <> _expiry_error());
  refunded constant bigint[] := array(select unnest(retryable) except select unnest(failed));
  unrenewed constant bigint[] := array(
    select unnest(retryable) except select unnest(overdue || refunded));
  crashed bigint[];
  stopped bigint[];
begin
  if retryable is not null then
    -- A lease that was not renewed suggests that the job crashed its worker, unless the worker had
    -- begun to stop, or has reported an outage.
    stopped := array(
      select j.id from job j where j.id = any (unrenewed) and _is_stop_announced(j.id, j.token));
    crashed := array(select unnest(unrenewed) except select unnest(stopped));
    perform _record_suspects(crashed);
    perform _record_crashes(crashed);
    perform _record_stopped_attempts(stopped);
    perform _carry_crash_count(j.id, j.token) from job j where j.id = any (refunded);
  end if;

  -- The clock is read after this call, so that no watermark has passed the new run_at.
  perform _register_producer(lane_id);
  update job j
  -- An overdue job gets its backoff, as after any failure. The others are due at once.
  set run_at = _now() + case when j.id = any (overdue) then (
      select _backoff(
        j.attempt, coalesce(j.retry_backoff, q.retry_backoff),
        coalesce(j.retry_factor, q.retry_factor), coalesce(j.retry_delay, q.retry_delay),
        _max_retry_delay(j.retry_delay, j.retry_max_delay, q),
        coalesce(j.retry_jitter, q.retry_jitter))
      from queue q where q.version = j.settings) else '0' end,
    attempt = j.attempt - (j.id = any (refunded))::integer,
    lease_until = null,
    worker = null,
    turn = case
      -- The next claim must evaluate a parent whose children have ended since a wait woke it.
      when j.turn is null then case
        when j.children = 0 and j.id = any (refunded) and _has_outlasted_children(j.id)
        then _turn_queued() end
      -- A job keeps its group's slot between attempts.
      when j.turn = _turn_holds_slot() or j.lease_until is not null then _turn_holds_slot()
      -- The tail can now pass a late job's position, and the search for queued jobs starts there.
      else _turn_unparked() end,
    children = case
      when j.children = 0 and j.id = any (refunded) and _has_outlasted_children(j.id) then null
      else j.children end,
    -- A job keeps its position if it has a group or becomes unparked.
    resume_at = case when j.group_key is not null
        or j.turn <> _turn_holds_slot() and j.lease_until is null
      then coalesce(j.resume_at, j.run_at) end,
    -- Jobs of its group may be parked behind it.
    awaited = j.awaited or j.turn is not null,
    -- width_bucket finds the id in the sorted array by binary search.
    last_error = case when j.lease_until is null or j.id = any (refunded) then j.last_error
      else errors[width_bucket(j.id, failed)] end
  where j.id = any (retryable || late);
end
$$;
